// Goal: a host whose daemon was killed counts as fenced only if its container has really stopped.
// Method: two workers with an exclusive volume each. One loses its daemon, and the other its
// watchdog too.
import { readFileSync } from 'node:fs'
import t from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

t.setTimeout(600_000)
const cluster = await clusterFor(t, 'killed', { hosts: 3, managers: 1 })
const [h2, h3] = [cluster.lab.host('h2'), cluster.lab.host('h3')]
const skein = (line: string) => cluster.run(cluster.firstHost(), ...line.split(' '))
const untilShows = (node: string, pattern: RegExp): Promise<unknown> =>
  until(
    async () => pattern.test(await skein(`node inspect --format json ${node}`)),
    240_000,
    () => skein(`node inspect --format json ${node}`),
  )

for (const { name } of [h2, h3]) {
  const mount = `--mount type=volume,src=${name}-data,dst=/data,volume-exclusive`
  const place = `--constraint node.hostname==${name}`
  await skein(`service create --name ${name}-db ${place} ${mount} skein/tools:1 sleep 900`)
}
const daemon = cluster.daemonPid(h3)
const watchdog = readFileSync(`/proc/${daemon}/task/${daemon}/children`, 'utf8')
  .trim()
  .split(' ')
  .find(pid => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('volume-watchdog'))
await cluster.stopDaemon(h2, 'SIGKILL')
await cluster.stopDaemon(h3, 'SIGKILL')
process.kill(-Number(watchdog), 'SIGKILL')

await untilShows('h2', /"fenced": ?true/i)
t.equal(await h2.docker('ps', '-q'), '')
await untilShows('h3', /"has_?watchdog": ?false/i)
t.notMatch(await skein('node inspect --format json h3'), /"fenced": ?true/i)
t.not(await h3.docker('ps', '-q'), '')
