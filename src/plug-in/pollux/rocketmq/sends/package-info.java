/** The put hooks that tell clients' sends from the broker's own messages, and that keep both out while a master steps down. */
package pollux.rocketmq.sends;
