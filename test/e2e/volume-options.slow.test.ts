// Goal: a deploy that changes a volume's device mounts the new one, and deletes no data.
// Method: a real engine, with two services that share a volume of the local driver with `o: bind`.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

t.setTimeout(600_000)

const cluster = await clusterFor(t, 'options', { hosts: 1, managers: 1 })
const host = cluster.lab.host('h1')
const root = join(host.dir, 'devices')

function deploy(device: string, plainOptions: object = {}): Promise<string> {
  const service = {
    image: 'skein/tools:1',
    command: ['sleep', '3600'],
    init: true,
    volumes: ['data:/data', 'plain:/plain'],
  }
  const services = {
    db: { ...service, deploy: { replicas: 2 } },
    web: { ...service, depends_on: ['db'] },
  }
  const volumes = { data: bind(device), plain: plainOptions }
  const file = join(host.dir, 'compose.json')
  writeFileSync(file, JSON.stringify({ services, volumes }))
  return cluster.run(host, 'deploy', '--name', 'app', '-f', file)
}

const bind = (name: string) => ({
  driver_opts: { type: 'none', o: 'bind', device: join(root, name) },
})
const shell = async (script: string): Promise<string> =>
  (await host.exec(['sh', '-c', script])).stdout.trim()

/** Runs a script in each of the stack's containers, and joins their output. */
async function inEach(script: string): Promise<string> {
  const ids = await host.docker('ps', '-q', '-f', 'volume=app_data')
  const outputs = ids
    .split('\n')
    .filter(Boolean)
    .map(id => host.docker('exec', id, 'sh', '-c', script))
  return (await Promise.all(outputs)).map(text => text.trim()).join()
}

t.test('a changed device is mounted, and a rollback mounts the old one again', async t => {
  await shell(`for d in old new; do mkdir -p ${root}/$d && echo $d > ${root}/$d/name; done`)
  await deploy('old')
  t.equal(await inEach('cat /data/name; echo kept > /plain/name'), 'old,old,old')
  t.match(await deploy('new'), /interruption: all of its tasks stop at the same time/)
  t.equal(await inEach('cat /data/name'), 'new,new,new')
  await cluster.run(host, 'stack', 'rollback', 'app')
  t.equal(await inEach('cat /data/name'), 'old,old,old')
  t.equal(await shell(`cat ${root}/old/name ${root}/new/name`), 'old\nnew')
})

t.test('a volume that has data of its own is kept, and status reports it', async t => {
  await deploy('old', bind('new'))
  t.equal(await inEach('cat /plain/name'), 'kept,kept,kept')
  const status = async (): Promise<string> => (await cluster.skein(host, 'status')).stdout
  await until(async () => /app_plain.*other driver options/.test(await status()), 30_000, status)
})
