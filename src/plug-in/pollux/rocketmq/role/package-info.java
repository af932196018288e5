/** Changes the broker's role, passes RocketMQ's events to the membership, and talks to the nodes. */
package pollux.rocketmq.role;
