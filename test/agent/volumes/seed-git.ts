// Real and simulated Git checkouts for the seed tests.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { repositoryFiles } from '../../support/repository-files.ts'

/** Makes `root` a checkout that tracks every file in `root/source` that is not ignored. */
export type StageFiles = (root: string) => void

const SOURCE = 'source/'
/** Every other command fails, as it does in a repository without commits. */
const LIST_FILES = '#!/bin/sh\n[ "$1" = ls-files ] && exec cat ../.git/index\n'

/** Installs a script as `root/bin/git` that only lists the tracked files. */
export const simulatedGit: StageFiles = root => {
  for (const name of ['.git', 'bin']) mkdirSync(join(root, name), { recursive: true })
  writeFileSync(join(root, 'bin/git'), LIST_FILES, { mode: 0o755 })
  const entries = repositoryFiles(root)
    .filter(file => file.startsWith(SOURCE))
    .map(file => `${file.slice(SOURCE.length)}\0`)
  writeFileSync(join(root, '.git/index'), entries.join(''))
}

export const realGit: StageFiles = root => {
  if (!existsSync(join(root, '.git'))) git(root, 'init', '--template=')
  git(join(root, SOURCE), 'add', '--all', '.')
}

export function git(cwd: string, ...args: readonly string[]): void {
  execFileSync('git', args, { cwd, env: { PATH: process.env['PATH'] }, stdio: 'pipe' })
}
