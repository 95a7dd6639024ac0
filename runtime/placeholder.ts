/** Whether a file exists only to make Git create its directory. */
export function isPlaceholder(path: string): boolean {
  return /(?:^|\/)\.(?:gitkeep|gitignore|keep)$/.test(path)
}
