// rsync normally writes a new copy of a changed file next to the old one. If the disk might not
// have room for both, files are overwritten in place instead.
import { shellCommand } from '../../runtime/shell-script.ts'
import type { Commands } from '../tools/commands.ts'
import { runTool, LONG_MS } from '../tools/run-tool.ts'
import { diskOf, diskSpace, type SpaceDeps } from './space.ts'

/**
 * Script that reads file names relative to $1, escaped as for printf's %b, and removes all hard
 * links to each file that has more than one. It only removes paths reported by `find`, so symbolic
 * links cannot lead outside $1.
 */
const REMOVE_LINKED = String.raw`cd "$1" && inodes=$(mktemp) || exit
trap 'rm -f "$inodes"' EXIT
while IFS= read -r name; do printf './%b\0' "$name"; done |
  xargs -0 -r stat -c '/%i/./' > "$inodes" 2>/dev/null
find . -type f -links +1 -printf '/%i/%p\0' | grep -zaFf "$inodes" | cut -zd/ -f3- | xargs -0 -r rm -f`

/**
 * Whether any file under `path` is larger than half of the space above the disk's reserve. The
 * margin allows for the source file to have grown.
 */
export async function isSpaceShort(deps: SpaceDeps, path: string): Promise<boolean> {
  const { freeBytes, reserveBytes } = await diskSpace(deps, diskOf(path))
  const halfBytes = Math.floor(Math.max(0, freeBytes - reserveBytes) / 2)
  const findLarge = ['find', path, '-type', 'f', '-size', `+${halfBytes}c`, '-print', '-quit']
  return (await runTool(deps.commands, LONG_MS, findLarge)) !== ''
}

/**
 * Removes outdated files that have multiple hard links, so that rsync transfers them again.
 * Overwriting such a file in place would change the content at all of its paths, even if those
 * paths are now separate files on the source.
 * @param listChanged returns the files that differ from the source, with names escaped as rsync
 * prints them
 */
export async function removeOutdatedLinks(
  commands: Commands,
  path: string,
  listChanged: () => Promise<readonly string[]>,
): Promise<void> {
  const findLinked = ['find', path, '-type', 'f', '-links', '+1', '-print', '-quit']
  if ((await runTool(commands, LONG_MS, findLinked)) === '') return
  // rsync writes an unprintable byte as \#ooo.
  const names = (await listChanged()).map(name =>
    name.replace(/\\(?:#([0-7]{3}))?/g, (_, octal?: string) => (octal ? `\\0${octal}` : '\\\\')),
  )
  if (names.length === 0) return
  const input = `${names.join('\n')}\n`
  await runTool(commands, LONG_MS, shellCommand(REMOVE_LINKED, path), input)
}
