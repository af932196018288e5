/** Replicates topics, consumer groups and their request modes, and ACL users and their rights. */
package pollux.rocketmq.metadata;
