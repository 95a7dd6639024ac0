// Adds the content that a commit only refers to: its submodules at any depth, and their LFS files.
// `git submodule` is not used, because it would write files before their size is known.
import { join, relative } from 'node:path'
import type { GitRemote } from '../../manager/git/runner.ts'
import { StatusError, hasCode, messageOf } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import type { UnfetchedContent } from '../../services/git/attempt.ts'
import { fetchLfsFiles } from './lfs.ts'
import { relatedRemotes } from './related-remotes.ts'
import type { CommitTree } from './tree.ts'
import { type GitWorkspace, type WorkRepository, configEntries } from './workspace.ts'

/** Lists a submodule's files in the top index, from which the CLI reads the tracked files. */
const TRACK = `git update-index --force-remove -- "$1" &&
GIT_ALTERNATE_OBJECT_DIRECTORIES="$2/.git/objects" git read-tree --prefix="$1/" "$3"`
const READ_MODULES = ['git', 'config', '--blob=HEAD:.gitmodules', '--no-includes', '--list', '-z']

/** @returns what could not be fetched, which is an error only if the stack needs it */
export async function fetchReferenced(
  workspace: GitWorkspace,
  top: WorkRepository,
  topTree: CommitTree,
): Promise<readonly UnfetchedContent[]> {
  const { submodules: limit } = workspace.deps.limits
  const unfetched: UnfetchedContent[] = []
  const queue = [{ parent: top, tree: topTree }]
  let count = 0
  for (const { parent, tree } of queue) {
    const prefix = relative(top.root, parent.root)
    const failure = tree.hasAttributes && (await fetchLfsFiles(workspace, parent))
    if (failure) unfetched.push({ kind: 'lfs', path: prefix, ...causeOf(failure) })
    let modules: Promise<ReadonlyMap<string, string>> | undefined
    for (const [name, commit] of tree.submodules) {
      const path = join(prefix, name)
      try {
        if (++count > limit)
          throw invalid(`the commit has more than ${limit} submodules, the limit for a Git link`)
        modules ??= workspace.run(parent.home, READ_MODULES).then(configEntries)
        const [remote, ...others] = relatedRemotes(
          top.remote,
          parent.remote.url,
          urlOf(await modules, name),
        )
        const first = {
          remote,
          home: `${top.home}/.git/nested/${count}`,
          root: join(top.root, path),
        }
        await workspace.init(first, commit)
        const fetched = await fetchFromAny(workspace, first, others, commit)
        const written = await workspace.write(fetched, commit)
        await workspace.run(top.home, shellCommand(TRACK, path, fetched.home, commit))
        queue.push({ parent: fetched, tree: written })
      } catch (error) {
        if (workspace.signal.aborted) throw error
        unfetched.push({ kind: 'submodule', path, ...causeOf(error) })
      }
    }
  }
  return unfetched
}

function causeOf(error: unknown): Pick<UnfetchedContent, 'reason' | 'isTransient'> {
  return {
    reason: messageOf(error),
    isTransient: hasCode(error, 'Unavailable', 'DeadlineExceeded'),
  }
}

function urlOf(modules: ReadonlyMap<string, string>, path: string): string {
  const [key = ''] =
    [...modules].find(([name, value]) => /^submodule\..+\.path$/.test(name) && value === path) ?? []
  const setting = (name: string): string | undefined => modules.get(key.replace(/path$/, name))
  if (setting('update') === 'none') throw invalid('.gitmodules sets "update = none" for it')
  const url = setting('url')
  if (url === undefined) throw invalid('.gitmodules has no URL for it')
  return url
}

/** @throws StatusError from the first remote, if all of them fail */
async function fetchFromAny(
  workspace: GitWorkspace,
  first: WorkRepository,
  others: readonly GitRemote[],
  commit: string,
): Promise<WorkRepository> {
  const errors: unknown[] = []
  for (const repository of [first, ...others.map(remote => ({ ...first, remote }))])
    try {
      await workspace.fetch(repository, [commit]).catch(async (error: unknown) => {
        if (!hasCode(error, 'Unimplemented')) throw error
        await workspace.fetch(
          repository,
          ['refs/heads/*:refs/all/*', 'refs/tags/*:refs/tags/*'],
          [],
        )
      })
      return repository
    } catch (error) {
      errors.push(error)
    }
  throw errors[0]
}

const invalid = (message: string): StatusError => new StatusError('InvalidArgument', message)
