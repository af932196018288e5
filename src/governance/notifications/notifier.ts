/** Tells each application's webhook of its raised and cleared alerts. */
import type { Feature, FeaturePorts } from '../feature.ts';

export class Notifier implements Feature {
  constructor(_ports: FeaturePorts) {}

  async tick(_isLeader: boolean): Promise<void> {}
}
