// A database's node is marked Down repeatedly, although the database is healthy.
import type { Test } from 'tap'
import { type Cluster, until } from '../../support/cluster.ts'
import { WAIT_MS } from '../network/fixture.ts'

export async function absentNode(t: Test, cluster: Cluster): Promise<void> {
  const { lab } = cluster
  const leader = await cluster.leader()
  const home = lab.hosts.find(host => host !== leader)
  if (!leader || !home) throw new Error('the cluster has no leader')
  const skein = (line: string): Promise<string> => cluster.run(leader, ...line.split(' '))
  const untilShown = (line: string, pattern: RegExp): Promise<boolean> =>
    until(
      async () => pattern.test(await skein(line)),
      WAIT_MS,
      () => skein(line),
    )
  await skein(
    `service create --name store --constraint node.hostname==${home.name} --mount type=volume,source=store,target=/data --publish 6390:6379 --stop-signal KILL --drain-wait 0s skein/redis:7 redis-server --protected-mode no`,
  )
  const running = (): Promise<string> => home.docker('ps', '-q', '--filter', 'name=store')
  const ping = async (): Promise<string> => {
    const cli = ['timeout', '5', 'redis-cli', '-h', leader.address, '-p', '6390', 'ping']
    return (await lab.client.exec(cli)).stdout.trim()
  }
  const untilServed = (): Promise<boolean> =>
    until(
      async () => (await ping()) === 'PONG',
      WAIT_MS,
      () => skein('why store'),
    )
  await untilServed()
  const original = await running()

  await cluster.stopDaemon(home)
  const responses = new Set<string>()
  await until(
    async () => responses.add(await ping()) && /Pending/.test(await skein('service ps store')),
    WAIT_MS,
    () => skein('service ps store'),
  )
  for (let count = 0; count < 20; count++) responses.add(await ping())
  t.strictSame([...responses], ['PONG'], 'the database serves while its daemon is stopped')
  t.match(await skein('service ls'), /store +replicated +0\/1/, 'its state is unknown')
  await cluster.startDaemon(home)
  await untilShown('service ls', /store +replicated +1\/1/)

  await lab.partition(home.name)
  await untilShown('node ls', new RegExp(`${home.name} +Down`))
  await lab.heal()
  await until(
    async () => (await cluster.rows(leader, 'service', 'ps', 'store')).length === 1,
    WAIT_MS,
    () => skein('service ps store'),
  )
  await untilServed()
  t.equal(await running(), original, 'the container is untouched')

  await skein('service update --detach --force --drain-wait 8s store')
  await untilShown('service ps store', /Shutdown +Running/)
  await cluster.stopDaemon(home, 'SIGKILL')
  await untilShown('node ls', new RegExp(`${home.name} +Down`))
  await untilServed()
  t.equal(await running(), original, 'a task that its node cannot stop serves again')
  await cluster.startDaemon(home)

  await skein('service rm store')
  await until(
    () => skein('volume rm store'),
    WAIT_MS,
    () => 'the volume is still in use',
  )
}
