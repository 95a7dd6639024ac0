// Starts client.ts inside a task's network namespace or on an external host.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Host } from '../lab/host.ts'

/** The load that each client generates. */
export interface Requests {
  /** Requests per second. Half of them use keep-alive connections. */
  readonly perSecond: number
  /** Duration of the long streaming response, or 0 to disable it. */
  readonly streamSeconds: number
}

export interface ClientResult {
  readonly sent: number
  /** Number of WebSocket messages that were echoed, for a client that opens WebSockets. */
  readonly echoed?: number
  /** Failed requests, one line each. */
  readonly failures: readonly string[]
}

export interface Client {
  stop(): void
  readonly result: Promise<ClientResult>
}

/** Starts a client in the network namespace of a service's task, using the task's DNS servers. */
export async function inTask(
  host: Host,
  service: string,
  url: string,
  requests: Requests,
): Promise<Client> {
  const id = await host.docker('ps', '-q', '--filter', `label=io.skein.service.name=${service}`)
  const pid = await host.docker('inspect', '--format', '{{.State.Pid}}', id)
  const resolv = await host.docker('exec', id, 'cat', '/etc/resolv.conf')
  const nameservers = [...resolv.matchAll(/^nameserver (\S+)/gm)].map(([, server = '']) => server)
  const argv = words(url, requests, ...nameservers)
  return start('from a task', ['nsenter', '--target', pid, '--net', ...argv])
}

/** Starts a client on a host outside the cluster. */
export function outside(host: Host, url: string, requests: Requests): Promise<Client> {
  return start('from outside', host.command(words(url, requests)))
}

/** The argument of https-client.ts. */
export interface HttpsTargets {
  /** The addresses of the nodes, which the client uses in turn. */
  readonly addresses: readonly string[]
  readonly rootPem: string
  readonly perSecond: number
  /** The site that gets the requests. Its tasks may close WebSockets with code 1001. */
  readonly site: string
  /** A site whose WebSockets must stay open for the whole run. */
  readonly steadySite: string
}

/** Starts an HTTPS and WebSocket client on a host outside the cluster. */
export function overHttps(host: Host, targets: HttpsTargets): Promise<Client> {
  const script = join(import.meta.dirname, 'https-client.ts')
  const argv = [process.execPath, script, JSON.stringify(targets)]
  return start('over HTTPS', host.command(argv))
}

function words(
  url: string,
  { perSecond, streamSeconds }: Requests,
  ...nameservers: readonly string[]
): string[] {
  const script = join(import.meta.dirname, 'client.ts')
  const lines = String(10 * streamSeconds)
  return [process.execPath, script, url, String(perSecond), lines, ...nameservers]
}

/** Starts a client and resolves once it has received its first response. */
async function start(from: string, [file = '', ...argv]: readonly string[]): Promise<Client> {
  const child = spawn(file, argv, { stdio: ['ignore', 'pipe', 'inherit'] })
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const next = async (): Promise<string> => {
    const { value } = await lines.next()
    if (value === undefined) throw new Error('the load client exited unexpectedly')
    return value
  }
  await next()
  const result = next().then(line => {
    const report = JSON.parse(line) as ClientResult
    return { ...report, failures: report.failures.map(failure => `${failure} ${from}`) }
  })
  return { stop: () => void child.kill('SIGTERM'), result }
}
