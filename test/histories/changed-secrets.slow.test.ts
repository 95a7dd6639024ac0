// Goal: a restore or rollback lists the variables and secrets that differ from those that the data
// was used with, and never prints their values.
// Method: run the real CLI against simulated nodes that share their repositories.
import t, { type Test } from 'tap'
import { aCluster, STACK } from './cluster.ts'
import type { Repositories } from './node-backups.ts'

t.setTimeout(120_000)

const DIFFER = /differ from those that the data was used with/
const NAMES = /used with.*: secret app_password of app_db, variable KEY of app_web;/
const VALUES = /(first|second)-value/

async function aShop(t: Test) {
  const cluster = await aCluster(t)
  const repositories: Repositories = new Map()
  for (const node of cluster.nodes) node.backups.repositories = repositories
  const deploy = async (value: string, image = 'site:1'): Promise<void> => {
    const services = {
      db: { image: 'store:1', volumes: ['data:/data'], secrets: ['password'] },
      web: { image, environment: { KEY: `${value}-value`, MODE: 'same' } },
    }
    const secrets = { password: { file: './password' } }
    const file = JSON.stringify({ services, volumes: { data: {} }, secrets })
    const result = await cluster.deploy({ 'compose.yml': file, password: `${value}-value` })
    if (result.exit !== 0) throw new Error(result.output)
    await cluster.run(70_000)
  }
  const run = async (line: string): Promise<string> => {
    const { exit, output } = await cluster.skein(...line.split(' '))
    if (exit !== 0) throw new Error(output)
    return output
  }
  await deploy('first')
  return { cluster, deploy, run }
}

for (const [backUp, restore] of [
  [`stack backup --to /mnt/nas ${STACK}`, `stack restore --dry-run ${STACK}`],
  ['volume backup --to /mnt/nas app_data', 'volume restore app_data'],
  ['volume backup --to cluster app_data', 'volume restore app_data'],
] as const)
  t.test(`a restore lists what has changed since: ${backUp}`, async t => {
    const { deploy, run } = await aShop(t)
    await run(backUp)
    await deploy('first', 'site:2')
    t.notMatch(await run(restore), /used with/, 'a new image changes neither')
    await deploy('second')
    const output = await run(restore)
    t.match(output, NAMES)
    t.match(output, '(revision 1 of stack app)')
    t.notMatch(output, VALUES)
    await deploy('first')
    t.notMatch(await run(restore), /used with/, 'the values are back')
  })

t.test('a change outside of a deploy is noticed before and after the backup', async t => {
  const { deploy, run } = await aShop(t)
  const restore = `stack restore --dry-run ${STACK}`
  await run(`stack backup --to /mnt/nas ${STACK}`)
  await run('service update --env-add KEY=second-value app_web')
  t.match(await run(restore), /used with.*: variable KEY of app_web;/)
  await run(`stack backup ${STACK}`)
  await deploy('first')
  t.match(await run(restore), /used with is not in the history/)
})

t.test('a rollback lists what differs for the data that it leaves or restores', async t => {
  const { deploy, run } = await aShop(t)
  await run(`stack checkpoint ${STACK}`)
  await deploy('second')
  const plain = await run(`stack rollback --dry-run ${STACK}`)
  t.match(plain, NAMES)
  t.notMatch(
    plain
      .split('\n')
      .filter(line => DIFFER.test(line))
      .join(),
    VALUES,
  )
  const withData = await run(`stack rollback --dry-run --with-data ${STACK}`)
  t.notMatch(withData, DIFFER, 'the checkpoint brings its own revision')
  const id = /checkpoint (\w{8})/.exec(withData)?.[1]
  t.match(await run(`stack rollback --dry-run --checkpoint ${id} --to 2 ${STACK}`), NAMES)
})
