/** Sizes as operators read them, in alerts and at the command line. */
const SIZE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

export function sizeText(bytes: number): string {
  const power = Math.max(
    0,
    SIZE_UNITS.findLastIndex((_, position) => bytes >= 1_024 ** position),
  );
  return `${Number((bytes / 1_024 ** power).toFixed(2))} ${SIZE_UNITS[power]}`;
}
