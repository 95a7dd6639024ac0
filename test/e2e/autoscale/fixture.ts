// An autoscaled service behind a route, and clients that spread their requests over all proxies.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { type Cluster, until } from '../../support/cluster.ts'
import { NODE_MOUNTS, nodeInside } from '../../support/node-inside.ts'

export interface Decision {
  readonly Time: string
  readonly From: number
  readonly To: number
}

/** Creates the service `web`, which waits `waitMs` before each response. */
export async function autoscaledWeb(t: Test, cluster: Cluster, range: string, waitMs: number) {
  const { client, hosts } = cluster.lab
  const skein = (...args: string[]): Promise<string> => cluster.run(cluster.firstHost(), ...args)
  const server = `require('http').createServer((_, r) => setTimeout(() => r.end('ok'), ${waitMs})).listen(80); process.on('SIGTERM', () => process.exit())`
  await skein(
    ...`service create --name web --autoscale ${range} --route web.test:80,tls=off`.split(' '),
    ...NODE_MOUNTS,
    'skein/tools:1',
    ...nodeInside(),
    '-e',
    server,
  )
  const addresses = hosts.map(({ address }) => address)
  for (const address of addresses)
    await until(
      async () => (await client.exec(['curl', '-sm2', '-HHost:web.test', address])).stdout === 'ok',
      60_000,
      () => `no response from ${address}`,
    )
  const program = join(import.meta.dirname, 'clients.mjs')
  // A client that waits for the CPU has no request in flight.
  const argv = ['nice', '-n', '-15', process.execPath, program, ...addresses]
  const [command = '', ...args] = client.command(argv)
  const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  const output = text(child.stdout)
  t.teardown(() => void child.stdin.end())
  return {
    skein,
    setClients: (count: number): void => void child.stdin.write(`${count}\n`),
    /** Stops the clients, and returns their responses by status or error code. */
    async results(): Promise<Record<string, number>> {
      child.stdin.end()
      return JSON.parse(await output) as Record<string, number>
    },
    async decisions(): Promise<readonly Decision[]> {
      const report = JSON.parse(await skein('why', '--format', 'json', 'web'))
      return (report as { Service: { Autoscaling: { Decisions: Decision[] } } }).Service.Autoscaling
        .Decisions
    },
    async untilReplicas(replicas: string, timeoutMs: number): Promise<void> {
      await until(
        async () =>
          (await skein('service', 'ls', '--filter=name=web', '--format={{.Replicas}}')) ===
          replicas,
        timeoutMs,
        () => skein('why', 'web'),
      )
    },
  }
}
