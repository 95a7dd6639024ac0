// h3 becomes unreachable in several ways, while clients use a service with a task on every node.
import type { Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { type Cluster, until } from '../../support/cluster.ts'
import { networkFixture, WAIT_MS } from '../network/fixture.ts'

/** `/` returns the node's name. So does `/cgi-bin/stall`, except on h3, where it never responds. */
const SERVER = `mkdir -p /w/cgi-bin; echo $NODE > /w/index.html
printf '#!/bin/sh\\n[ $NODE = h3 ] && echo >> /stalled && sleep 1000\\nprintf "\\\\r\\\\n$NODE\\\\n"' > /w/cgi-bin/stall
chmod +x /w/cgi-bin/stall; exec httpd -f -p 80 -h /w`
const BLOCK = 'chain input { type filter hook input priority -300; udp dport 4790 drop; }'
const ENTRANCES = ['port', 'route', 'virtual IP'] as const
type Entrance = (typeof ENTRANCES)[number]

export async function brokenPaths(t: Test, cluster: Cluster): Promise<void> {
  const { h1, h2, h3, inside, virtualIp } = networkFixture(cluster)
  const skein = (line: string, ...rest: string[]): Promise<string> =>
    cluster.run(h1, ...line.split(' '), ...rest)
  const untilShown = (line: string, pattern: RegExp): Promise<boolean> =>
    until(
      async () => pattern.test(await skein(line)),
      WAIT_MS,
      () => skein(line),
    )
  await skein('network create paths')
  await skein(
    'service create --name spread --mode global --network paths --publish 8270:80 --route spread.test:80,tls=off --env NODE={{.Node.Hostname}} --restart-delay 0s --stop-signal KILL --drain-wait 0s skein/tools:1 sh -c',
    SERVER,
  )
  const pidOn = async (host: Host): Promise<string> =>
    host.docker('inspect', '-f', '{{.State.Pid}}', await host.docker('ps', '-qf', 'name=spread'))
  const [vip, client] = await Promise.all([virtualIp('spread'), pidOn(h1)])

  /** Requests a path through h1. Returns one line for each request: the body, or curl's error. */
  const request = async (via: Entrance, path: string, ...flags: string[]): Promise<string> => {
    const address = { port: `${h1.address}:8270`, route: h1.address, 'virtual IP': vip }[via]
    const curl = ['curl', '-fsS', '-H', 'Host: spread.test', ...flags, `http://${address}${path}`]
    const { stdout, stderr } = await (via === 'virtual IP'
      ? h1.exec(['nsenter', '-t', client, '-n', ...curl], { timeoutMs: 120_000 })
      : cluster.lab.client.exec(curl, { timeoutMs: 120_000 }))
    return (stdout + stderr).trim()
  }
  /** The timeout is shorter than the proxy's, which would otherwise hide a wrong choice. */
  const responders = async (via: Entrance): Promise<string> => {
    const lines = await request(via, '/?[1-6]', '-m', '1', '--fail-early')
    return [...new Set(lines.split('\n').filter(line => !line.includes('_curl_')))].sort().join()
  }
  const untilServedBy = async (nodes: string, what: string): Promise<void> => {
    const startMs = performance.now()
    const all = (): Promise<string[]> => Promise.all(ENTRANCES.map(responders))
    await until(
      async () => (await all()).every(each => each === nodes),
      WAIT_MS,
      async () => `${what}: served by ${(await all()).join(' and ')}`,
    )
    t.pass(`${what} (after ${Math.round(performance.now() - startMs)} ms)`)
  }
  const stalled = async (): Promise<number> =>
    Number((await inside(h3, 'spread', 'sh', '-c', 'cat /stalled 2>/dev/null | wc -l')).text)
  /** Repeats a request until h3 has received it. */
  const stall = async (via: Entrance, ...flags: string[]): Promise<{ end: Promise<string> }> => {
    const before = await stalled()
    for (;;) {
      let isDone = false
      const end = request(via, '/cgi-bin/stall', '-m', '100', ...flags).finally(
        () => (isDone = true),
      )
      await until(
        async () => isDone || (await stalled()) > before,
        WAIT_MS,
        () => `a request to the ${via} reached no task`,
      )
      if (!isDone) return { end }
    }
  }
  await untilServedBy('h1,h2,h3', 'all replicas serve')

  await h3.exec(['nft', `table inet fault { ${BLOCK}; }`])
  await untilServedBy('h1,h2', 'traffic avoids a node whose VXLAN port is blocked')
  await untilShown('why spread', /broken path: h1.* cannot reach h3 .*4790\/udp.*\n +next: allow/)
  t.match(await skein('node ls'), /h1 +Ready \(cannot reach h3\)/)
  t.match(await skein('route why spread.test'), /problem: h1.* cannot reach h3/)
  await h3.exec(['nft', 'delete table inet fault'])
  await untilServedBy('h1,h2,h3', 'traffic returns when the port is open')

  const doomed = Number(await pidOn(h3))
  process.kill(cluster.daemonPid(h3), 'SIGSTOP')
  await untilShown('node ls', /h3 +Down/)
  await untilServedBy('h1,h2,h3', 'a replica serves while its node is down')
  process.kill(doomed, 'SIGKILL')
  await untilServedBy('h1,h2', 'traffic avoids a container that dies on such a node')
  process.kill(cluster.daemonPid(h3), 'SIGCONT')
  await untilServedBy('h1,h2,h3', 'the replacement of the container serves')

  const [port, balanced] = [await stall('port'), await stall('virtual IP')]
  const [get, post] = [await stall('route'), await stall('route', '-d', 'order=1')]
  await Promise.all([h2.kill(), h3.kill()])
  await untilServedBy('h1', 'the last host serves all requests without a quorum')
  t.match(await port.end, /reset by peer/, 'a request to a published port ends')
  t.match(await balanced.end, /reset by peer/, 'a request to a virtual IP ends')
  t.equal(await get.end, 'h1', 'a routed GET is repeated on another replica')
  t.match(await post.end, /error: 502/, 'a routed POST is not')

  await Promise.all([h2, h3].map(host => host.start().then(() => cluster.startDaemon(host))))
  await untilShown('node ls', /(Ready +Active[^]*){3}/)
  await skein('service rm spread')
  await until(
    () => skein('network rm paths'),
    WAIT_MS,
    () => 'the network is still in use',
  )
}
