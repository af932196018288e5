/** Puts code in front of the broker's processors, and lets that code answer a request later. */
package pollux.rocketmq.requests;
