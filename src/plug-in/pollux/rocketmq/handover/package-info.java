/** Moves the master's role without a failed request: holds requests, forwards them to the successor, and delays an orderly stop. */
package pollux.rocketmq.handover;
