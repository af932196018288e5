/** Keeps a broker's own timer wheel valid for the progress that it takes over from its master, and for a log that was truncated. */
package pollux.rocketmq.timers;
