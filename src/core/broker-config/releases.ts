/** RocketMQ's releases, and what they mean for a broker's settings. */

/** The three digits of a release as one number, such as 514 for 5.1.4. RocketMQ has no release with a larger part. */
export type ReleaseNumber = number;

/** The release that the tests run on, and that the advice is for unless another is named. */
export const RECOMMENDED_RELEASE: ReleaseNumber = 550;

export const releaseText = (release: ReleaseNumber): string => [...String(release)].join('.');

/** Parses `5.5.0`, `5.5` and the forms that `mqadmin` prints, such as `V5_5_0`. */
export function parseRelease(text: string): ReleaseNumber | null {
  const [, major, minor, patch = '0'] = /^v?([1-9])[._](\d)(?:[._](\d))?$/i.exec(text.trim()) ?? [];
  return major === undefined ? null : Number(`${major}${minor}${patch}`);
}

/** Release 5.1.2 does not start in controller mode. */
export const canFailOver = (release: ReleaseNumber): boolean => release >= 511 && release !== 512;

/** The plug-in's class `Requirements` refuses all other releases. */
export const fitsPlugIn = (release: ReleaseNumber): boolean =>
  release >= 514 && release !== 532 && release !== 533;

/** The plug-in runs on such a release only if the broker's setting `polluxAcceptRelease` names it. */
export const isNewerThanTested = (release: ReleaseNumber): boolean => release >= 560;

/** Whether a master without the plug-in drops a slave whose connection closes, without its controller's consent. */
export const dropsSlaves = (release: ReleaseNumber): boolean => release >= 540;
