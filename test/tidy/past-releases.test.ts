// Goal: only the upgrade code and a few frozen encodings know about Skein's earlier releases. Other
// code sees one shape of state and one kind of peer.
// Method: search the comments, strings and names of all source files for release numbers, and for
// phrases such as "an earlier release".
// @see docs/design/store.md#older-state
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { RELEASES } from '../released/releases.ts'
import { repositoryFiles } from '../support/repository-files.ts'

const ROOT = join(import.meta.dirname, '../..')
const SOURCE =
  /^(?:agent|cli|daemon|manager|proto|runtime|services|web|packages\/[^/]+\/src)\/.*\.(?:tsx?|proto)$/

/** The code that upgrades nodes, converts their state, or checks a peer's release. */
const UPGRADE_CODE = [
  'agent/upgrade/',
  'agent/volumes/swap/previous-release.ts',
  'cli/upgrade/',
  'manager/nodes/role/finish-upgrade.ts',
  'manager/state/peer-release.ts',
  'manager/state/store/events/old-events.ts',
  'manager/upgrade/',
]

/** What these files read cannot be converted, grouped by the reason. */
const FROZEN = {
  'a changed spec would replace tasks': [
    'manager/workloads/stack/paths/compat.ts',
    'services/compose/objects/file-owners.ts',
    'services/compose/request/compat.ts',
    'services/project/carried-files.ts',
  ],
  "the data is in existing volumes, or only the user's files name it": [
    'agent/volumes/seed/record.ts',
    'manager/workloads/stack/data/anonymous-volumes.ts',
    'services/compose/existing-names.ts',
  ],
  'a conversion would change what clients reach, or which backups are kept': [
    'manager/data/volumes/backup/retention.ts',
    'manager/nodes/dispatcher/aliases.ts',
    'manager/workloads/stack/handover/names.ts',
    'services/docker/swarm/write-network.ts',
    'services/release/working-revision.ts',
  ],
  'the stored spec or record lacks the information': [
    'manager/api/route/access-log.ts',
    'manager/data/volumes/directories/release.ts',
    'manager/workloads/stack/effects/order-source.ts',
    'services/spec/default-order.ts',
  ],
  'only the text was stored': ['services/events/released-messages.ts'],
  'the containers, devices or processes are still running': [
    'agent/executor/docker/container-logs.ts',
    'agent/network/kernel/links.ts',
    'agent/standalone/lease-file.ts',
    'agent/standalone/outdated.ts',
    'daemon/proxy/process.ts',
    'manager/data/volumes/container-uploads.ts',
    'services/docker/containers/inline-files.ts',
    'services/status/outdated.ts',
  ],
  'the snapshots are in external repositories': [
    'agent/volumes/restic/history.ts',
    'agent/volumes/restic/locks.ts',
    'agent/volumes/restic/restic.ts',
    'agent/volumes/restic/snapshots.ts',
    'manager/data/volumes/restore/select/data.ts',
  ],
}

const NUMBERS = RELEASES.map(({ version }) => RegExp.escape(version.replace(/\.\d+$/, ''))).join(
  '|',
)
/** Matches "a 0.4 leader" and "0.5.0", but not "10.0.1.2", "0.5 s", "such as 0.5" or `0.5`. */
const RELEASE_NUMBER = new RegExp(
  String.raw`(?<![\w.=\`]|[Dd]efault |such as )(?:${NUMBERS})(?:\.0)?(?!\w|\.\d| ?(?:m?s|CPUs?)\b|%)`,
)
const PHRASE =
  /\b(?:earlier|older|previous) (?:Skein |releases?\b|versions? of Skein)|\breleases? before\b/i
const NAME = /(?:[rR]elease|RELEASE_)0_?\d|(?:[eE]arlier|[oO]ld(?:er)?)Release/
const COMMENT_OR_STRING =
  /\/\/.*(?:\n *\/\/.*)*|\/\*[^]*?\*\/|'(?:\\.|[^\\'\n])*'|`(?:\\.|[^\\`])*`/g
/** A sentence may continue on the next line of its comment. */
const LINE_BREAK = /\n *(?:\/\/|\*)/g
const SUBSTITUTION = /\$\{[^}]*\}/g

/** Returns the mentions in a source text, each with a few words around it. */
function mentions(source: string): readonly string[] {
  const prose = (source.match(COMMENT_OR_STRING) ?? []).map(text =>
    text.replaceAll(LINE_BREAK, '').replaceAll(SUBSTITUTION, ''),
  )
  const find = (pattern: RegExp, text: string): string | readonly [] => {
    const at = text.search(pattern)
    return at < 0 ? [] : text.slice(Math.max(0, at - 30), at + 40)
  }
  return [
    ...prose.flatMap(text => [find(RELEASE_NUMBER, text), find(PHRASE, text)]),
    find(NAME, source),
  ].flat()
}

t.test('release numbers are told apart from other numbers', async t => {
  for (const source of [
    '// A 0.4 leader drops it.',
    '/**\n * Stored by an earlier\n * release.\n */',
    '// Not set before\n// 0.5.',
    "fail('requires Skein 0.6 on every manager')",
    "version === '0.5.0'",
    'if (predatesRelease06(node)) return',
  ])
    t.equal(mentions(source).length, 1, source)
  for (const source of [
    'const SHARE = 0.5',
    '// Waits for 0.5 s on 10.0.1.2, and prints `0.5`.',
    "fail('expected a number such as 0.5')",
    '`M${(at + 0.5) * WIDTH}`',
  ])
    t.strictSame(mentions(source), [], source)
})

const mentioning = new Map(
  repositoryFiles()
    .filter(file => SOURCE.test(file) && !UPGRADE_CODE.some(path => file.startsWith(path)))
    .map(file => [file, mentions(readFileSync(join(ROOT, file), 'utf8'))]),
)
const frozen = Object.values(FROZEN).flat()

t.test('no other source file mentions an earlier release', async t => {
  t.ok(mentioning.size > 1_000, `${mentioning.size} files`)
  t.strictSame(
    [...mentioning].flatMap(([file, found]) =>
      frozen.includes(file) ? [] : found.map(text => `${file}: ${text}`),
    ),
    [],
    'convert old state in manager/upgrade/, and give a feature no fallback for old peers',
  )
})

t.test('every listed file still needs its exception', async t => {
  t.strictSame(
    frozen.filter(file => !mentioning.get(file)?.length),
    [],
  )
})
