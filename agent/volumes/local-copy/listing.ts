// Lists a directory tree with the facts that show whether an entry has changed.
import { type CopyPass, type LocalCopyDeps, runScript } from './tools.ts'

export interface ListedEntry {
  /** The path below the root, with one character per byte. */
  readonly path: string
  /** The type as `find` prints it: `f` for a regular file, `d` for a directory. */
  readonly type: string
  readonly links: number
  readonly device: string
  readonly inode: string
  readonly size: number
  readonly allocatedBytes: number
  /** The ctime in seconds, with all of its digits. */
  readonly changed: string
}

/** `find` never follows a symbolic link, even one that replaces a directory while it runs. */
const LIST = String.raw`exec 3>&1
errors=$(find "$1/" -mindepth 1 -printf '%y %n %D %i %s %b %C@ %P\0' 2>&1 >&3) && exit
[ -n "$errors" ] && [ -d "$1" ] && [ "$2" = true ] && exit
echo "$errors" >&2; exit 1`
const LINE = /^(\S+) (\S+) (\S+) (\S+) (\S+) (\S+) (\S+) (.*)$/s

/**
 * Lists each directory before its entries. If the tree is in use, entries that cannot be read are
 * omitted, because they have probably been removed or replaced.
 */
export async function listTree(
  deps: LocalCopyDeps,
  pass: CopyPass,
  root: string,
): Promise<readonly ListedEntry[]> {
  const entries: ListedEntry[] = []
  let rest = ''
  await runScript(deps, pass, [LIST, root, String(pass.isInUse)], chunk => {
    const lines = (rest + chunk.toString('latin1')).split('\0')
    rest = lines.pop() ?? ''
    for (const line of lines) {
      const [, type = '', links, device = '', inode = '', size, blocks, changed = '', path = ''] =
        LINE.exec(line) ?? []
      const sizes = { size: Number(size), allocatedBytes: Number(blocks) * 512 }
      entries.push({ path, type, links: Number(links), device, inode, changed, ...sizes })
    }
  })
  return entries
}
