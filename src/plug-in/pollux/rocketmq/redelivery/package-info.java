/** Keeps the broker's services for POP, timers, delays and transactions from giving an acknowledged message up. */
package pollux.rocketmq.redelivery;
