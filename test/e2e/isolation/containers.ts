// Runs commands in the network namespace of a lab container.
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'

export const INGRESS = '0.ingress'

interface Endpoint {
  readonly IPAddress: string
  readonly MacAddress: string
  readonly Gateway: string
}

export interface LabContainer {
  readonly id: string
  on(network: string): Endpoint
  /** Runs a script with the host's tools. `$DEV` is the interface of the default route. */
  sh(script: string): Promise<string>
  /** Whether a web server responds. Use `untilReaches` if one is expected to. */
  reaches(target: string): Promise<boolean>
  untilReaches(target: string): Promise<boolean>
  /** Counts the UDP datagrams that arrived at closed ports, which shows one-way delivery. */
  strayDatagrams(): Promise<number>
}

export async function containerOn(host: Host, name: string): Promise<LabContainer> {
  const id = await until(
    async () => (await host.docker('ps', '-q', '--filter', `name=${name}`)).split('\n')[0] || false,
    30_000,
    () => `${name} is not running on ${host.name}`,
  )
  const [{ State, NetworkSettings }] = JSON.parse(await host.docker('inspect', id))
  const run = (script: string) =>
    host.exec(['nsenter', '-t', String(State.Pid), '-n', 'bash', '-ec', script])
  const sh = async (script: string): Promise<string> => {
    const result = await run(`DEV=$(ip route show default | cut -d' ' -f5); ${script}`)
    if (result.code !== 0) throw new Error(`${name}: ${script}: ${result.stderr}`)
    return result.stdout.trim()
  }
  const reaches = async (target: string): Promise<boolean> =>
    (await run(`${CURL} ${target}`)).code === 0
  return {
    id,
    sh,
    reaches,
    on: network => NetworkSettings.Networks[network],
    untilReaches: target => eventually(`${name} reaches ${target}`, () => reaches(target)),
    strayDatagrams: async () =>
      Number(await sh(`nstat -asz | awk '/^Udp6?NoPorts/ { n += $2 } END { print n }'`)),
  }
}

const CURL = "curl -fsk --noproxy '*' --connect-timeout 1 -m 10"

export async function hostReaches(host: Host, target: string): Promise<boolean> {
  return (await host.exec(['sh', '-c', `${CURL} ${target}`])).code === 0
}

export function eventually(what: string, holds: () => Promise<boolean>): Promise<boolean> {
  return until(holds, 10_000, () => `timed out waiting until ${what}`)
}

/** Returns the arguments with which curl requests a route through one node. */
export function viaProxy(site: string, { address }: Host): string {
  return `--resolve ${site}:443:${address} https://${site}/`
}

/** Returns the names of the attempts that succeeded. */
export async function succeeded(attempts: Record<string, Promise<boolean>>): Promise<string[]> {
  const results = await Promise.all(Object.values(attempts))
  return Object.keys(attempts).filter((_, at) => results[at])
}
