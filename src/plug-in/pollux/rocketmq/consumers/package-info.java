/** Guards the positions at which consumers read, so that a failover makes no group skip a message. */
package pollux.rocketmq.consumers;
