// Goal: a host whose daemon was killed counts as fenced only if its container has really stopped.
// Method: two workers with an exclusive volume each. One loses its daemon, and the other its
// watchdog too.
import { readFileSync } from 'node:fs'
import t from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

t.setTimeout(600_000)

t.test('only a receipt fences a host that responds', { timeout: 600_000 }, async t => {
  const cluster = await clusterFor(t, 'killed', { hosts: 3, managers: 1 })
  const [h2, h3] = [cluster.lab.host('h2'), cluster.lab.host('h3')]
  const skein = (line: string) => cluster.run(cluster.firstHost(), ...line.split(' '))
  const untilWhy = (service: string, isSo: (text: string) => boolean): Promise<unknown> =>
    until(
      async () => isSo(await skein(`why ${service}`)),
      240_000,
      () => skein(`why ${service}`),
    )

  for (const { name } of [h2, h3]) {
    const mount = `--mount type=volume,src=${name}-data,dst=/data,volume-exclusive`
    const place = `--constraint node.hostname==${name}`
    await skein(`service create --name ${name}-db ${place} ${mount} skein/tools:1 sleep 900`)
  }
  const options = '--restart always -v own:/data -l io.skein.exclusive=own'
  for (const name of ['h1', 'h3']) await skein(`node update --availability pause ${name}`)
  const run = `docker -H unix:///run/skein/skein.sock run -d ${options} skein/tools:1 sleep 900`
  const id = (await cluster.firstHost().exec(run.split(' '))).stdout.trim()
  for (const name of ['h1', 'h3']) await skein(`node update --availability active ${name}`)
  const daemon = cluster.daemonPid(h3)
  const watchdog = readFileSync(`/proc/${daemon}/task/${daemon}/children`, 'utf8')
    .trim()
    .split(' ')
    .find(pid => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('volume-watchdog'))
  await cluster.stopDaemon(h2, 'SIGKILL')
  await cluster.stopDaemon(h3, 'SIGKILL')
  process.kill(-Number(watchdog), 'SIGKILL')

  await untilWhy('h3-db', text =>
    /exclusive volume .* where the Skein daemon has stopped/.test(text),
  )
  t.not(await h3.docker('ps', '-q'), '')
  await untilWhy(
    'h2-db',
    text => text.includes('node is down') && !text.includes('exclusive volume'),
  )
  t.equal(await h2.docker('ps', '-q'), '')
  await t.rejects(h2.docker('start', id), /lease/, 'a restarted engine could not start it either')
})
