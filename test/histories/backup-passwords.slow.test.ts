// Goal: no remote destination is added with the published password, and those that have it keep
// working until the user changes it.
// Method: run the real CLI and leader against simulated nodes.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { aBackupCluster, commandsIn, KEYS, MINUTE } from './backup-passwords.ts'

const TO = 's3://backups/app'
const REPOSITORY = 's3:s3.amazonaws.com/backups/app'
const REJECTED = { exit: 1, output: /need their own password; .*RESTIC_PASSWORD=/ }
const to = (secret?: string) => ({ to: TO, every: '10m', secret })

t.test('every way of adding a remote destination requires a password', async t => {
  const { cluster, repositories, addSecret, deploy, skein } = await aBackupCluster(t)
  await addSecret('empty', `${KEYS}RESTIC_PASSWORD=`)
  await addSecret('literal', `${KEYS}RESTIC_PASSWORD="skein"`)
  await deploy({})
  for (const flag of ['', ' --secret keys', ' --secret empty', ' --secret literal']) {
    for (const command of [
      `volume backup app_data --to ${TO}`,
      'volume backup app_data --to sftp:host:/backups --every 1h',
      `stack backup app --to ${TO}`,
      `backup-target create far --to ${TO} --stack app`,
    ])
      t.match(await skein(command + flag), REJECTED, command + flag)
    t.match(await skein(`cluster backup --to ${TO}${flag}`), { output: /must be encrypted/ })
  }
  const near = { to: '/mnt/nas', every: '10m' }
  for (const backup of [to(), to('keys'), [near, to('keys')]]) {
    t.match(await deploy({ stack: backup }), REJECTED)
    t.match(await deploy({ volume: backup }), REJECTED)
  }
  t.equal(cluster.nodes.flatMap(({ backups }) => backups.orders).length, 0)

  t.match(await deploy({ stack: [near, to('own')] }), { exit: 0 })
  t.same([...repositories.keys()].toSorted(), ['/mnt/nas/app_data', `${REPOSITORY}/app_data`])
  t.match(await deploy({ stack: [near, to('keys')] }), REJECTED, 'the password cannot be lost')
  t.match(await skein(`volume backup app_data --to ${TO} --secret keys`), REJECTED)
  t.match(await skein('volume backup app_data --to s3://once'), REJECTED, 'a one-off backup')
  await addSecret('file', 'RESTIC_PASSWORD_FILE=/etc/restic')
  t.match(await skein('volume backup app_data --to s3://once --secret file'), { exit: 0 })
})

for (const level of ['stack', 'volume'])
  t.test(`a ${level}'s destination with the default password keeps working`, async t => {
    const { dropPassword, deploy, problems, skein } = await aBackupCluster(t)
    await deploy({ [level]: to('old') })
    await dropPassword()
    t.match(await deploy({ [level]: to('old') }), { exit: 0 }, 'an unchanged file')
    t.match(await deploy({ [level]: { ...to('keys'), keep: 3 } }), { exit: 0 }, 'new credentials')
    const name = level === 'stack' ? 'app' : 'app_data'
    t.match(await skein(`${level} backup ${name}`), { exit: 0 })
    t.match(await skein(`${level} restore ${name}${level === 'stack' ? ' --yes' : ''}`), {
      exit: 0,
    })
    const inherited = await skein('volume backup app_data --to s3://second --every 1h')
    t.match(inherited, REJECTED, 'a second destination does not inherit the exception')
    t.match(await problems('backup-default-password'), {
      length: 1,
      0: { name: 'app_data', remedy: `skein ${level} backup ${name} --to ${REPOSITORY} --secret` },
    })
    await deploy({ [level]: to('own'), image: 'store:2' })
    t.same(await problems('backup-default-password'), [])
    t.match(await skein('stack rollback app'), { exit: 0 })
    t.same(await problems('backup-default-password'), [], 'a rollback keeps the new password')
  })

t.test('a volume that joins such a stack fails alone, until there is a password', async t => {
  const { cluster, repositories, dropPassword, deploy, problems, skein } = await aBackupCluster(t)
  await deploy({ stack: to('old') })
  await dropPassword()
  const volumes = ['data', 'later']
  t.match(await deploy({ stack: to('old'), volumes }), {
    exit: 0,
    output: /app_later cannot get a repository in .* until that destination has its own password/,
  })
  const count = (name: string) => repositories.get(`${REPOSITORY}/${name}`)?.length ?? 0
  const before = count('app_data')
  await cluster.run(11 * MINUTE)
  t.same([count('app_data') - before, count('app_later')], [1, 0])
  t.match(await problems('backup-failed'), { length: 1, 0: { name: 'app_later' } })
  t.match(await skein('stack backup app'), { exit: 1 })

  await deploy({ stack: to('own'), volumes })
  t.match(await skein('stack backup app'), { exit: 0 })
  t.same(await problems('backup-failed'), [])
  t.match(await skein('stack restore app --yes'), { exit: 0 }, 'the set is complete')
})

t.test('a volume whose repository exists rejoins the backups of its stack', async t => {
  const { cluster, repositories, dropPassword, deploy, skein } = await aBackupCluster(t)
  await deploy({ stack: to('old') })
  await dropPassword()
  repositories.set(`${REPOSITORY}/app_later`, [])
  await deploy({ stack: to('old'), volumes: ['data', 'later'] })
  await cluster.run(11 * MINUTE)
  t.match(await skein('stack restore app --yes'), { exit: 0 })
})

t.test('a new cluster restores from repositories with the default password', async t => {
  const lost = await aBackupCluster(t)
  await lost.deploy({ stack: to('old') })
  await lost.dropPassword()
  const { deploy, skein } = await aBackupCluster(t, lost.repositories)
  t.match(await deploy({ stack: to('keys') }), { exit: 1, output: /restic --repo \S+ key passwd/ })
  await deploy({})
  t.match(await skein(`stack restore app --from ${TO} --secret keys --yes`), { exit: 0 })
})

t.test('a backup target with the default password accepts no new volumes', async t => {
  const { dropPassword, deploy, problems, skein } = await aBackupCluster(t)
  const create = `backup-target create far --to ${TO} --stack app --secret`
  const far = { to: 'far', every: '10m' }
  await skein(`${create} old`)
  await deploy({ volume: far, volumes: ['data', 'other'] })
  await dropPassword()
  t.match(await skein('volume backup app_data'), { exit: 0 })
  t.match(await skein('volume backup app_other --to far'), { exit: 1, output: /an administrator/ })
  const [problem] = await problems('backup-default-password')
  t.match(problem?.remedy, 'restic --repo LOCATION/_stacks/app/app_data key passwd')
  const [, ...steps] = commandsIn(problem?.remedy ?? '')
  t.match(steps, ['backup-target rm far', 'backup-target create far'])
  for (const line of steps) {
    const filled = line.replace('LOCATION', TO).replace('PATTERN', 'app')
    t.match(await skein(filled.replace('NAME', 'own')), { exit: 0 }, line)
  }
  t.match(await skein('volume backup app_data'), { exit: 0 })
  t.same(await problems('backup-default-password'), [])
})

t.test('a cluster backup whose secret spells out the default password is reported', async t => {
  const { cluster, dropPassword, problems, skein } = await aBackupCluster(t)
  await dropPassword('RESTIC_PASSWORD=skein')
  const repository = `${REPOSITORY}/skein-cluster`
  const backup = make(v1.VolumeBackup, { repository, secret: 'old', succeededAtMs: 1 })
  await cluster.store.update(tx => tx.update('cluster', { ...tx.cluster(), backup }))
  t.match(await problems('backup-default-password'), { length: 1, 0: { kind: 'cluster' } })
  t.match(await skein('cluster backup --detach'), { exit: 0 })
  t.match(await skein('cluster backup --detach --to s3://new --secret own --every 1h'), { exit: 0 })
  t.same(await problems('backup-default-password'), [])
})
