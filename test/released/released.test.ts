// Goal: this build can read all state stored by each release, and accepts the commands and
// flags of the previous one.
// Method: load the files that test/released/record.ts recorded for each release, using the same
// code as the daemon.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'
import { VERSION } from '../../daemon/version.ts'
import type { CertificateEntry, RouteEntry } from '../../proto/index.ts'
import { readDataDir, readRestored } from './open.ts'
import { losses, plain } from './plain.ts'
import { PREVIOUS_RELEASE, RELEASES, releaseFile } from './releases.ts'
import { directory, unpackState } from './state.ts'
import { surface } from './surface.ts'

interface StoredRecord {
  readonly id: string
  readonly backup?: { readonly setId?: string }
}

interface Objects {
  readonly store: Readonly<Record<string, readonly StoredRecord[]>>
  readonly events: unknown
}

interface ProxyEntries {
  readonly routes: readonly RouteEntry[]
  readonly certificates: readonly CertificateEntry[]
}

/** Events are rendered again when the log is replayed, so they use the current wording. */
const REWORDED: readonly (readonly [RegExp, string])[] = [
  [/\b1 (replica|task)s\b/g, '1 $1'],
  [/service (\S+) (?:is to have|requires a task) on this node/g, '$1 requires a task on this node'],
  [/is to have (\d)/g, 'requires $1'],
  [/"to be (\w+)/g, '"desired state is $1'],
  [/, before its successor runs: /g, '; stopping before its replacement starts: '],
]

/** A conversion updates its object, and points a backup without a set ID to `latest`. */
const CONVERTED = /\/meta\/(version|updatedAtMs):|\/backup\/snapshot: .* is now "latest"$/

/** A restored cluster uses a volume's latest backup, which may be newer than the recorded one. */
const afterRestore = (volume: StoredRecord): object =>
  volume.backup?.setId ? { ...volume, backup: { ...volume.backup, snapshot: 'latest' } } : volume

t.test('every recorded release is listed, and this build is the next minor version', async t => {
  const recorded = readdirSync(import.meta.dirname, { withFileTypes: true })
    .filter(entry => entry.isDirectory())
    .map(({ name }) => name)
  t.strictSame(RELEASES.map(({ commit }) => commit).toSorted(), recorded.toSorted())
  const [major, minor] = PREVIOUS_RELEASE.version.split('.')
  t.ok(VERSION.startsWith(`${major}.${Number(minor) + 1}.`), VERSION)
})

for (const { commit: release, logFormat } of RELEASES) {
  const path = (name: string): string => releaseFile(release, name)
  const recorded = JSON.parse(readFileSync(path('objects.json'), 'utf8')) as Objects
  const events = REWORDED.reduce(
    (json, [before, after]) => json.replace(before, after),
    JSON.stringify(recorded.events),
  )
  const stored: Objects = { ...recorded, events: JSON.parse(events) as unknown }

  t.test(`the data directory of ${release} opens with every object unchanged`, async t => {
    t.same(losses(stored, plain(await readDataDir(unpackState(t, release)))), [])
  })

  t.test(`converting the state of ${release} keeps every value, and raises the format`, async t => {
    const { store } = plain(
      await readDataDir(unpackState(t, release), { convert: true }),
    ) as Objects
    const [cluster] = stored.store['cluster'] ?? []
    const { meta: _, ...rest } = cluster as StoredRecord & { readonly meta: unknown }
    const converted = {
      ...rest,
      ...(logFormat < 6 ? { logFormat: 6, logRelease: '0.6.0' } : { logFormat }),
    }
    const revision = stored.store['revision'] ?? store['revision']
    const lost = losses({ ...stored.store, revision, cluster: [converted] }, store)
    t.same(
      lost.filter(line => !CONVERTED.test(line)),
      [],
    )
  })

  t.test(`restoring a backup from ${release} preserves every object other than nodes`, async t => {
    const restored = plain(await readRestored(readFileSync(path('cluster.backup')), directory(t)))
    const { node: nodes = [], volume = [], ...others } = stored.store
    const objects = { ...others, ...(volume.length > 0 && { volume: volume.map(afterRestore) }) }
    t.same(losses(objects, (restored as Objects).store), [])
    const known = (restored as Objects).store['node']?.map(({ id }) => id) ?? []
    t.equal(known.length, nodes.length + 1, 'the restoring host is added as a new node')
    for (const { id } of nodes) t.ok(known.includes(id), `node ${id} is in the restored store`)
  })

  if (logFormat < 6)
    t.test(`the leader of a cluster restored from ${release} raises the format`, async t => {
      const backup = readFileSync(path('cluster.backup'))
      const { store } = plain(
        await readRestored(backup, directory(t), { convert: true }),
      ) as Objects
      t.has(store['cluster'], [{ logFormat: 6, logRelease: '0.6.0' }])
      const { service, task, secret, credential } = stored.store
      t.same(
        losses({ service, task, secret, ...(credential && { credential }) }, store).filter(
          line => !/\/meta\/(version|updatedAtMs):/.test(line),
        ),
        [],
      )
    })
}

t.test(`every command and flag of ${PREVIOUS_RELEASE.version} is accepted`, async t => {
  const accepted = new Set(await surface())
  const recorded = readFileSync(releaseFile(PREVIOUS_RELEASE.commit, 'surface.txt'), 'utf8')
  const offered = recorded.trimEnd().split('\n')
  t.ok(offered.length > 100, `${offered.length} commands and flags`)
  t.same(
    offered.filter(line => !accepted.has(line)),
    [],
  )
})

for (const [commit, user, ...fallback] of [
  ['cc283915', 'ada:$apr1$hqFFioTc$j/JLen1P9DEaeApCm21KJ/'],
  ['40e7ca2e', 'ada:$apr1$kwwoGDZh$Hk1vQAKkXM66mLJ/wcxX81', 'fallback.skein.invalid'],
  ['40a0f388', 'ada:$apr1$eYvY/TH/$VOHBc2Bqme36htrb7fEy/0', 'fallback.skein.invalid'],
  ['67b0da4b', 'ada:$apr1$LoI7AMjy$hNcazMG0A/A9FQTX7e/nP1', 'fallback.skein.invalid'],
] as const)
  t.test(`the routes of ${commit} reach the proxies with their certificates and users`, async t => {
    const backup = readFileSync(releaseFile(commit, 'cluster.backup'))
    const opened = await readDataDir(unpackState(t, commit))
    for (const state of [opened, await readRestored(backup, directory(t))]) {
      const { routes, certificates } = (state as { readonly proxy: ProxyEntries }).proxy
      t.strictSame(
        routes.map(({ route, ownerName }) => [route?.host, ownerName, route?.basicAuth?.users]),
        [
          ['web.test', 'web', undefined],
          ['staff.test', 'web', [user]],
        ],
      )
      t.strictSame(certificates.map(({ name }) => name).toSorted(), [
        ...fallback,
        'staff.test',
        'web.test',
      ])
      for (const { name, pem } of certificates) {
        const certificate = new X509Certificate(pem)
        t.equal(certificate.checkHost(name), name)
        t.ok(certificate.checkPrivateKey(createPrivateKey(pem)), `the key of ${name} matches`)
      }
    }
  })
