/** Holds back the answers to requests other than sends, until the slaves have confirmed what those answers rely on. */
package pollux.rocketmq.answers;
