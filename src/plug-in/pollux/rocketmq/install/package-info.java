/** Builds the plug-in's objects, puts them into a starting broker, and starts and stops them with it. */
package pollux.rocketmq.install;
