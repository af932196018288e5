/** A slave's connection for its master's log, and the epochs by which the slave truncates its own log. */
package pollux.rocketmq.transfer;
