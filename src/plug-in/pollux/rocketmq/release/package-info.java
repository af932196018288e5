/**
 * What the plug-in needs of RocketMQ's release and settings. It has the checks that stop an unfit broker, and all access to
 * private members.
 */
package pollux.rocketmq.release;
