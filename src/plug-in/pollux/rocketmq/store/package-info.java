/** Reads and changes the commit log and the consume queues. It knows nothing of masters and slaves. */
package pollux.rocketmq.store;
