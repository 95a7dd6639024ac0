// Compares a build's inputs with those that were recorded for an image. The digest decides, and a
// summary of bounded size tells the user what has changed. This module performs no I/O.
import type { BuildRecord } from '../../../proto/index.ts'
import { sanitizeLine } from '../../../runtime/text.ts'
import { shortHash } from '../../../services/image/build-records.ts'
import type { ContextNode } from './context-tree.ts'
import type { BuildInputs } from './read.ts'

/** The number of files and directories that a record lists. */
const SUMMARY_PATHS_MAX = 200
const SHOWN_CHANGES_MAX = 3
const ROOT = './'

export type InputSummary = Pick<BuildRecord, 'digest' | 'settings' | 'files'>

export function summaryOf({ digest, settings, files }: BuildInputs): InputSummary {
  const listed = new Map([[ROOT, files]])
  const pending = [...listed]
  // Small directories are listed first, because large ones are rarely edited by hand.
  for (let next = pending.pop(); next; next = pending.pop()) {
    const children = childrenOf(...next)
    if (listed.size - 1 + children.length > SUMMARY_PATHS_MAX) continue
    listed.delete(next[0])
    for (const [path, node] of children) listed.set(path, node)
    pending.push(...children.filter(([, node]) => node.children))
    pending.sort(([, a], [, b]) => b.fileCount - a.fileCount)
  }
  return {
    digest,
    settings: Object.fromEntries(settings.entries().map(([name, text]) => [name, shortHash(text)])),
    files: Object.fromEntries(
      listed.entries().map(([path, node]) => [path, shortHash(node.digest)]),
    ),
  }
}

/** Returns a clause such as "server.js has changed", or undefined if the inputs are the same. */
export function changeSince(record: InputSummary, inputs: BuildInputs): string | undefined {
  if (record.digest === inputs.digest) return undefined
  const [hasSettings, hasFiles] = [record.settings, record.files].map(
    each => Object.keys(each).length > 0,
  )
  const names = [
    ...(hasSettings ? changedSettings(record, inputs) : []),
    ...(hasFiles ? changedFiles(record, inputs.files) : []),
  ]
  if (names.length === 0) return 'its inputs have changed'
  const more = names.length - SHOWN_CHANGES_MAX
  const shown = [...names.slice(0, SHOWN_CHANGES_MAX), ...(more > 0 ? [`${more} more`] : [])]
  const list = [shown.slice(0, -1).join(', '), shown.at(-1)].filter(Boolean).join(' and ')
  return sanitizeLine(`${list} ${names.length === 1 ? 'has' : 'have'} changed`)
}

function changedSettings(record: InputSummary, { settings }: BuildInputs): readonly string[] {
  return [...new Set([...settings.keys(), ...Object.keys(record.settings)])].filter(name => {
    const text = settings.get(name)
    return text === undefined || shortHash(text) !== record.settings[name]
  })
}

function changedFiles(record: InputSummary, files: ContextNode): readonly string[] {
  const unseen = new Map(Object.entries(record.files))
  const visit = (path: string, node: ContextNode): readonly string[] => {
    const before = unseen.get(path)
    if (unseen.delete(path)) return before === shortHash(node.digest) ? [] : [path]
    const wasListed = path === ROOT || unseen.keys().some(each => each.startsWith(path))
    return node.children && wasListed
      ? childrenOf(path, node).flatMap(each => visit(...each))
      : [path]
  }
  return [...visit(ROOT, files), ...unseen.keys()].map(path =>
    path === ROOT ? 'the build context' : path.slice(ROOT.length),
  )
}

/** A directory's path ends with a slash. */
function childrenOf(path: string, { children }: ContextNode): [string, ContextNode][] {
  return [...(children ?? [])].map(([name, node]) => [
    path + name + (node.children ? '/' : ''),
    node,
  ])
}
