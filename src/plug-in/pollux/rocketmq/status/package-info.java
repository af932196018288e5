/** The fields by which a broker tells the nodes and its master that it has the plug-in, and in which state it is. */
package pollux.rocketmq.status;
