// Goal: what jobs, steps and containers write to their own anonymous volumes is kept, and volumes
// without such data are removed.
// Method: one lab host with a real engine.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const WAIT_MS = 60_000
const IMAGE = 'skein/tools:1'
t.setTimeout(400_000)

await ensurePackages(['restic'])
const cluster = await clusterFor(t, 'own-volumes', { hosts: 1, managers: 1 })
const h1 = cluster.lab.host('h1')
const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)

async function docker(...args: string[]): Promise<string> {
  const argv = ['docker', '-H', 'unix:///run/skein/skein.sock', ...args]
  const { code, stdout, stderr } = await h1.exec(argv)
  if (code !== 0) throw new Error(`exit code ${code}: ${stderr}`)
  return stdout
}

const lines = (text: string): string[] => text.split('\n').filter(Boolean).toSorted()
const setAside = async () => lines(await skein('volume', 'ls', '-q', '--set-aside'))
const volumes = async () => lines(await h1.docker('volume', 'ls', '-q'))

async function contentOf(volume: string): Promise<string> {
  const path = await h1.docker('volume', 'inspect', '--format', '{{.Mountpoint}}', volume)
  return (await h1.exec(['cat', `${path.trim()}/file`])).stdout.trim()
}

await t.test('runs, steps and commands leave only the volumes that they wrote to', async t => {
  const write = (text: string) => ['sh', '-c', `echo ${text} | tee /out/file /tmp/file`]
  const common = { image: IMAGE, stop_signal: 'SIGKILL', volumes: ['/out', '/unused', '/tmp'] }
  const services = {
    job: { ...common, command: write('job'), 'x-skein': { schedule: '@manual' } },
    tool: { ...common, deploy: { replicas: 0 } },
    agent: {
      ...common,
      command: 'sleep 1d',
      deploy: { mode: 'global' },
      pre_start: [{ command: write('step') }],
    },
  }
  const file = join(h1.dir, 'project/compose.yaml')
  mkdirSync(join(h1.dir, 'project'))
  writeFileSync(file, JSON.stringify({ services }))
  await skein('deploy', '--name', 'app', '-f', file)
  const ofAgent = lines(
    await h1.docker(
      'inspect',
      '--format',
      '{{range .Mounts}}{{println .Name}}{{end}}',
      (await h1.docker('ps', '-q', '-f', 'name=app_agent.')).trim(),
    ),
  )
  await skein('job', 'run', 'app_job')
  await skein('job', 'run', 'app_job')
  await skein('run', 'app_tool', ...write('command'))
  await skein('run', '--rm', 'app_tool', ...write('removed'))
  await skein('stack', 'rm', 'app')
  const left = async () => (await volumes()).filter(name => !ofAgent.includes(name))
  const isTidy = async () => (await left()).join() === (await setAside()).join()
  await until(isTidy, WAIT_MS, () => skein('volume', 'ls'))
  const contents = await Promise.all((await left()).map(contentOf))
  t.same(contents.toSorted(), ['command', 'job', 'job', 'step'])
  await skein('volume', 'rm', ...(await setAside()))
})

await t.test('a restore gives a container its anonymous volumes back', async t => {
  const mounts = ['-v', 'data:/data', '-v', '/one', '--mount', 'type=volume,dst=/two']
  await docker('run', '-d', '--name=box', '--stop-signal=SIGKILL', ...mounts, IMAGE, 'sleep', '1d')
  const write = (text: string) =>
    docker('exec', 'box', 'sh', '-c', `echo ${text} | tee /data/file /one/file /two/file`)
  await write('saved')
  await skein('volume', 'backup', 'data', '--to', join(h1.dir, 'backups'))
  for (const flags of [['--force'], []]) {
    await write('newer')
    await skein('volume', 'restore', 'data', ...flags)
    const read = () =>
      docker('exec', 'box', 'cat', '/data/file', '/one/file', '/two/file').catch(() => '')
    t.equal((await until(read, WAIT_MS, () => skein('why', 'box'))).trim(), 'saved\nnewer\nnewer')
    t.notMatch(await skein('volume', 'ls', '--set-aside'), 'box:/')
  }
})
