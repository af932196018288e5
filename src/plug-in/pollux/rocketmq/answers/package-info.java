/**
 * Holds back the answers to requests other than sends, until the slaves have confirmed what those answers rely on. It refuses the
 * requests whose effect the plug-in could not protect.
 */
package pollux.rocketmq.answers;
