/** The logger, the clock and one annotation, which every other package may use. */
package pollux.rocketmq.support;
