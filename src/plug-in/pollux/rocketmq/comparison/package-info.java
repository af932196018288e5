/** Compares a slave's log and queues with its master's, repairs them, and remembers what the broker knows to be wrong. */
package pollux.rocketmq.comparison;
