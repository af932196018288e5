/** Replicates consumer offsets, and how far the broker's own services have come. */
package pollux.rocketmq.progress;
