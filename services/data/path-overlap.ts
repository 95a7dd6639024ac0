// Compares normalized paths. This module has no imports, because the copier loads it in a pause.

/** Whether `path` is `directory` or is inside it. */
export function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(directory === '/' ? '/' : `${directory}/`)
}

/** Whether the two paths are equal or one contains the other. */
export function pathsOverlap(a: string, b: string): boolean {
  return isWithin(a, b) || isWithin(b, a)
}
