import type { Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import {
  curlEachCommand,
  fetchWhoami,
  distinctLines,
  WAIT_MS,
  type NetworkFixture,
} from './fixture.ts'

/** Returns the total number of data plane repairs on a host. */
const repairs = async (host: Host): Promise<number> => {
  const { stdout } = await host.exec(['curl', '-s', 'http://127.0.0.1:9477/metrics'])
  const counts = [...stdout.matchAll(/^skein_dataplane_repairs_total\{.*\} (\d+)/gm)]
  return counts.reduce((sum, [, count]) => sum + Number(count), 0)
}
/**
 * Corrupts a host's kernel network state, and waits until the repair has been made and counted in
 * the metrics.
 */
const healed = async (
  t: Test,
  host: Host,
  harm: string,
  works: () => Promise<boolean>,
): Promise<void> => {
  const before = await repairs(host)
  const { code, stderr } = await host.exec(['sh', '-c', harm])
  t.equal(code, 0, `${harm}: ${stderr}`)
  const brokenAt = performance.now()
  await until(
    async () => (await repairs(host)) > before && (await works()),
    WAIT_MS,
    () => `${host.name} was not repaired after: ${harm}`,
  )
  t.comment(`${host.name} healed after ${Math.round(performance.now() - brokenAt)} ms: ${harm}`)
}

/**
 * Checks that external changes to the kernel's network state are repaired and counted in the
 * metrics.
 */
export async function healing(t: Test, ground: NetworkFixture): Promise<void> {
  const { cluster, h1, h2, h3, reaches, virtualIp } = ground
  const vni = await cluster.run(h1, 'network', 'inspect', '--format', '{{.VNI}}', 'blue')
  const hex = Number(vni).toString(16)
  const [bridge, vxlan] = [`ovb${hex}`, `ovx${hex}`]
  const rows = await cluster.running(h1, 'web')
  /** Returns a target task that runs on a different host. */
  const across = (host: Host): string =>
    `10.210.0.2${rows.find(({ node }) => node !== host.name)?.name.split('.')[1]}`
  const macOf = (address: string): string =>
    `02:42:0a:d2:00:${Number(address.split('.')[3]).toString(16)}`
  const chain = `vip_${Buffer.from((await virtualIp('web')).split('.').map(Number)).toString('hex')}`
  const answers = async (host: Host): Promise<boolean> =>
    (await fetchWhoami(cluster.lab.client, `${host.address}:8080`)).host !== ''
  const drawsAll = async (host: Host): Promise<boolean> => {
    const vip = await virtualIp('web')
    const often = curlEachCommand('/', ...Array.from({ length: 6 }, () => vip))
    return distinctLines((await host.exec(often, { timeoutMs: 60_000 })).stdout).size === 3
  }
  await Promise.all([
    healed(t, h1, `bridge fdb del ${macOf(across(h1))} dev ${vxlan} self`, () =>
      reaches(h1, 'web', across(h1)),
    ),
    // This must not overlap the deletion of h1's device. h2 would rewrite the chain to avoid h1,
    // which does not count as a repair.
    healed(t, h2, `nft flush chain ip skein ${chain}`, () => drawsAll(h2)),
    healed(
      t,
      h3,
      `ip neigh replace ${across(h3)} lladdr 02:00:00:00:00:01 dev ${bridge} nud permanent`,
      () => reaches(h3, 'web', across(h3)),
    ),
  ])
  await Promise.all([
    healed(t, h1, `ip link del ${vxlan}`, () => reaches(h1, 'web', across(h1))),
    healed(t, h2, 'nft delete table bridge skein && ip rule del pref 4790', () => answers(h1)),
    healed(t, h3, 'nft flush chain ip skein prerouting', () => answers(h3)),
  ])
}
