/** Carries the plug-in's own requests from a slave to its master: the slave's threads and client, and the master's threads. */
package pollux.rocketmq.peers;
