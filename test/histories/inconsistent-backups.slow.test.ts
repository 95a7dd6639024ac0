// Goal: only --snapshot restores a backup that may be inconsistent, unless the user declared it.
// Method: run the real CLI against simulated nodes, mark the latest backup, and lose the node.
import t, { type Test } from 'tap'
import { addBackupSecret, BACKUP_SECRET } from '../support/backup-secret.ts'
import { aCluster } from './cluster.ts'
import type { Repositories } from './node-backups.ts'

const MINUTE = 60_000
const BUCKET = ['--to', 's3://backups/app', '--secret', BACKUP_SECRET]

/** Backs up the values "good" and then "torn", and powers off the node that has the data. */
async function aLostNode(
  t: Test,
  backUp: readonly string[],
  { isTorn = (_key: string): boolean => true, values = ['good', 'torn'] } = {},
) {
  const cluster = await aCluster(t, { nodes: [{}, { isWorker: true }] })
  const repositories: Repositories = new Map()
  for (const node of cluster.nodes) node.backups.repositories = repositories
  await addBackupSecret(cluster.store)
  const db = { image: 'store:1', volumes: ['data:/data', 'log:/log'] }
  await cluster.skein('node', 'update', '--availability', 'pause', 'n1')
  await cluster.deploy({
    'compose.yml': JSON.stringify({ services: { db }, volumes: { data: {}, log: {} } }),
  })
  await cluster.skein('node', 'update', '--availability', 'active', 'n1')
  await cluster.run(MINUTE)
  const [spare, home] = cluster.nodes
  for (const value of values) {
    for (const name of ['app_data', 'app_log']) home?.disk.contents.set(name, value)
    for (const line of backUp)
      t.match(await cluster.skein(...line.split(' '), ...BUCKET), { exit: 0 })
    await cluster.run(MINUTE)
  }
  for (const [key, snapshots] of repositories)
    if (snapshots[0] && isTorn(key)) snapshots[0] = { ...snapshots[0], torn: true }
  cluster.agent('n2').silent = true
  cluster.agent('n2').cut()
  await cluster.run(MINUTE)
  return { cluster, restored: (name = 'app_data') => spare?.disk.contents.get(name) }
}

for (const [backUp, restore] of [
  ['volume backup app_data', 'volume restore app_data --force --detach'],
  ['stack backup app', 'stack restore app --force --yes --detach'],
  ['volume backup app_data --live', 'volume restore app_data --force --detach'],
  ['stack backup app --live', 'stack restore app --force --yes --detach'],
] as const)
  for (const [choice, value] of ['good', 'torn'].entries())
    t.test(
      `after ${backUp}, a restore needs --snapshot, which selects the ${value} backup`,
      async t => {
        const { cluster, restored } = await aLostNode(t, [backUp])
        const run = (...flags: string[]) => cluster.skein(...restore.split(' '), ...flags)
        const [latest, timed] = [await run(), await run('--at', '1s')]
        for (const result of [latest, timed])
          t.match(result, { exit: 1, output: /may be inconsistent/ })
        t.equal(restored(), undefined)
        const ids = latest.output.match(/(?<=--snapshot )\w+/g) ?? []
        t.match(await run('--snapshot', ids[choice] ?? ''), { exit: 0 })
        await cluster.run(MINUTE)
        t.equal(restored(), value)
      },
    )

t.test("a restore does not bring along another volume's inconsistent backup", async t => {
  const lines = ['volume backup app_data --every 24h', 'volume backup app_log --every 48h']
  const { cluster, restored } = await aLostNode(t, lines, {
    isTorn: key => key.endsWith('app_log'),
  })
  const result = await cluster.skein('volume', 'restore', 'app_data', '--force', '--detach')
  t.match(result, { exit: 0, output: /app_log .* is not being restored/ })
  await cluster.run(MINUTE)
  t.strictSame([restored(), restored('app_log')], ['torn', undefined])
})

for (const [backUp, restore] of [
  ['volume backup app_data', 'volume restore app_data --force'],
  ['stack backup app', 'stack restore app --force --yes'],
] as const)
  for (const selection of [[], ['--at', '1s']]) {
    const argv = [...restore.split(' '), ...selection, '--detach']

    t.test(`${argv.join(' ')} prints the command for the only, inconsistent backup`, async t => {
      const { cluster, restored } = await aLostNode(t, [backUp], { values: ['torn'] })
      const { exit, output } = await cluster.skein(...argv)
      t.equal(exit, 1)
      t.equal(restored(), undefined)
      const command = /anyway, run: skein (.*)/.exec(output)?.[1]?.split(' ') ?? []
      const rest = argv.filter(word => ['--yes', '--detach'].includes(word))
      t.match(await cluster.skein(...command, ...rest), { exit: 0 })
      await cluster.run(MINUTE)
      t.equal(restored(), 'torn')
    })

    t.test(`${argv.join(' ')} uses a backup that was declared live, and says so`, async t => {
      const { cluster, restored } = await aLostNode(t, [`${backUp} --live`], { values: ['torn'] })
      t.match(await cluster.skein(...argv), { exit: 0, output: /inconsistent.*mode is live/ })
      await cluster.run(MINUTE)
      t.equal(restored(), 'torn')
    })
  }

for (const [mode, exit, output, value] of [
  ['', 1, /anyway, run: skein volume restore --snapshot \w{8} app_/, undefined],
  [' --live', 0, /inconsistent.*mode is live/, 'torn'],
] as const)
  t.test(`a forced failover to an inconsistent backup${mode} exits with ${exit}`, async t => {
    const { cluster, restored } = await aLostNode(t, [`stack backup app --every 24h${mode}`])
    await cluster.store.update(tx => {
      for (const volume of tx.list('volume'))
        if (volume.backup)
          tx.update('volume', { ...volume, backup: { ...volume.backup, torn: true } })
    })
    t.match(await cluster.skein('volume', 'failover', 'app_data', '--force'), { exit, output })
    t.equal(restored(), value)
  })
