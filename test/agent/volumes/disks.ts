// Small file systems on loop devices, and a description of a directory tree that shows every
// difference between a copy and its source.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { toolEnv } from '../../../agent/tools/commands.ts'
import { ensurePackages } from '../../lab/install.ts'

await ensurePackages(['e2fsprogs', 'xfsprogs', 'btrfs-progs', 'acl', 'attr'])

export type DiskType = 'ext4' | 'xfs' | 'btrfs'

export function sh(directory: string, script: string): string {
  const options = { cwd: directory, env: toolEnv(), encoding: 'latin1', stdio: 'pipe' } as const
  return execFileSync('sh', ['-ec', script], options)
}

/** Mounts a new file system until the test ends, and returns its mount point. */
export function aDisk(t: Pick<Test, 'teardown'>, type: DiskType, size = '320M'): string {
  const base = mkdtempSync(join(tmpdir(), 'skein-disk-'))
  const root = join(base, 'disk')
  mkdirSync(root)
  t.teardown(() => {
    sh(base, 'if mountpoint -q disk; then umount -R disk; fi')
    rmSync(base, { recursive: true })
  })
  const options = type === 'ext4' ? '-m 0 -b 4096 -I 256' : ''
  sh(base, `truncate -s ${size} image; mkfs.${type} -q ${options} image; mount -o loop image disk`)
  return root
}

const DESCRIBE = String.raw`
find . -printf '%p %y %m %U:%G %T@ %l' \( -type d -printf '\n' -o -printf ' %n %s\n' \) | sort
find . -type f -exec cksum {} + | sort
find . \( -type b -o -type c \) -exec stat -c '%n %t:%T' {} + | sort
find . -print0 | sort -z | xargs -0 getfattr -hd -m - -e hex
find . -type f -links +1 -print | sort | while read -r file; do
  find . -samefile "$file" | sort | head -n 1
done`

/** Lists the entries with their content, hard links and attributes, which include ACLs. */
export function describeTree(root: string): readonly string[] {
  return sh(root, DESCRIBE).split('\n')
}
