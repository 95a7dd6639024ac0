// The engine of h3 freezes, and then dies together with its containers.
import type { Test } from 'tap'
import { ensurePackages } from '../../lab/install.ts'
import { type Cluster, until } from '../../support/cluster.ts'

const WAIT_MS = 60_000
const SERVE = 'mkdir -p /data; hostname >> /data/index.html; exec httpd -f -p 80 -h /data'
const ON_H3 = 'node.hostname==h3'

export async function brokenEngine(t: Test, cluster: Cluster): Promise<void> {
  await ensurePackages(['restic'])
  const [h1, h3] = [cluster.lab.host('h1'), cluster.lab.host('h3')]
  const skein = (line: string, ...rest: string[]): Promise<string> =>
    cluster.run(h1, ...line.split(' '), ...rest)
  const untilShown = (line: string, pattern: RegExp): Promise<boolean> =>
    until(
      async () => pattern.test(await skein(line)),
      WAIT_MS,
      () => skein(line),
    )
  const create = (options: string): Promise<string> =>
    skein(
      `service create --stop-signal KILL --restart-delay 0s ${options} skein/tools:1 sh -c`,
      SERVE,
    )
  const docker = async (line: string): Promise<string> =>
    (await h1.exec(['docker', '-H', 'unix:///run/skein/skein.sock', ...line.split(' ')])).stdout
  const fetchRows = async (): Promise<string> =>
    (await h1.exec(['curl', '-fsm', '5', `http://${h1.address}:8261/`])).stdout
  const pidOf = async (name: string): Promise<number> =>
    Number(
      await h3.docker(
        'inspect',
        '-f',
        '{{.State.Pid}}',
        await h3.docker('ps', '-qf', `name=${name}`),
      ),
    )

  await Promise.all([
    create('--name steady --constraint node.hostname==h1 --publish 8260:80 --drain-wait 0s'),
    create(`--name ledger --constraint ${ON_H3} --publish 8261:80 --mount src=ledger,dst=/data`),
    create(`--name local --constraint ${ON_H3} --mode global`),
    docker(`run -d --name loose -e constraint:${ON_H3} skein/tools:1 sleep 1000`),
  ])
  await skein(`service update -d --constraint-rm ${ON_H3} ledger`)
  await skein('volume backup ledger --to cluster --every 1h')
  await skein('volume backup ledger')
  const [ledger, local, loose] = await Promise.all([
    pidOf('ledger'),
    pidOf('local'),
    pidOf('loose'),
  ])
  const rows = await fetchRows()
  t.not(rows, '')

  process.kill(h3.enginePid() as number, 'SIGSTOP')
  await untilShown('node ls', /h3 +Unable/)
  const replaced = await skein('service ps -q steady')
  await skein('service update --force --update-order start-first --update-monitor 1ms steady')
  const inspect = (): Promise<string> => docker(`inspect --type task ${replaced}`)
  await until(async () => (await inspect()).includes('WithdrawnAt'), WAIT_MS, inspect)
  t.notMatch(await inspect(), /Unacknowledged/, 'the update does not wait for h3')
  t.match(await cluster.skein(h1, 'volume', 'failover', 'ledger', '--force'), {
    code: 1,
    stderr: /ledger.1 may still be running/,
  })
  t.equal(await fetchRows(), rows, 'the container on h3 keeps serving')

  await h3.stopEngine('SIGKILL')
  process.kill(ledger, 'SIGKILL')
  process.kill(loose, 'SIGKILL')
  await untilShown('service ls', /ledger .* 0\/1/)
  t.match(
    await skein('service ps --no-trunc ledger'),
    /exited while Docker Engine was not responding/,
  )
  t.match(await skein('service ls'), /local .* 1\/1/)
  t.match(await docker('ps -a -f name=loose'), /Lost: node h3/)
  t.match(await skein('volume failover ledger --force'), /ledger is now on h[12]/)
  const restored = await until(
    async () => (await fetchRows()) || false,
    WAIT_MS,
    () => skein('service ps --no-trunc ledger'),
  )
  t.equal(restored.slice(0, rows.length), rows, 'the volume has its data')

  await cluster.stopDaemon(h3)
  process.kill(local, 'SIGKILL')
  await cluster.startDaemon(h3)
  await untilShown('service ps --no-trunc local', /exited while Docker Engine was not responding/)

  await h3.startEngine()
  await untilShown('service ls', /local .* 1\/1/)
  t.equal(await h3.docker('ps', '-qf', 'name=ledger'), '', 'the old writer does not restart')
  await Promise.all([skein('service rm steady ledger local'), docker('rm -f loose')])
  await until(
    async () => (await cluster.skein(h1, 'volume', 'rm', '-f', 'ledger')).code === 0,
    WAIT_MS,
    () => skein('volume inspect ledger'),
  )
}
