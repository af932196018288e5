/** Replicates topics, consumer groups and their request modes. */
package pollux.rocketmq.metadata;
