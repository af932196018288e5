/** The rule by which a master confirms messages: which slaves it waits for, and which sync state set it proposes. */
package pollux.rocketmq.membership;
