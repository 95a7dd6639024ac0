// Runs the workload on a one-node Nomad cluster inside a lab host.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cgroupMembers, removeCgroup } from '../../lab/cgroups.ts'
import { condaPackage } from '../../lab/conda.ts'
import type { Host } from '../../lab/lab.ts'
import { runOk } from '../../lab/run.ts'
import { until } from '../../support/cluster.ts'
import { IMAGE } from '../system.ts'
import { SERVICES, STACKS } from './workload.ts'

/** @returns the path of the Nomad binary */
export async function installNomad(log: (line: string) => void): Promise<string> {
  return join(await condaPackage('nomad=1.11', log), 'bin/nomad')
}

/** Starts Nomad, and submits one job for each stack. */
export async function deployOnNomad(host: Host, nomad: string): Promise<void> {
  const file = join(host.dir, 'nomad.hcl')
  writeFileSync(file, configuration(host))
  const logFile = join(host.dir, 'nomad.log')
  await host.spawn([nomad, 'agent', '-config', file], { logFile, env: { CHECKPOINT_DISABLE: '1' } })
  const call = (path: string, ...flags: readonly string[]): Promise<string> =>
    runOk(host.command(['curl', '-fsS', '--noproxy', '*', ...flags, `${apiOf(host)}${path}`]))
  await until(
    async () => (await call('/v1/nodes')).includes('"Status":"ready"'),
    30_000,
    () => `Nomad's node is not ready; see ${logFile}`,
  )
  for (const stack of STACKS) await call('/v1/jobs', '-d', JSON.stringify({ Job: jobOf(stack) }))
}

export const apiOf = (host: Host): string => `http://${host.address}:4646`

/** Removes the cgroups that Nomad creates outside the lab host's cgroup, unless they are in use. */
export async function removeNomadCgroups(): Promise<void> {
  for (const group of ['nomad', 'nomad.slice'])
    if (cgroupMembers(group).length === 0) await removeCgroup(group)
}

/**
 * By default, Nomad contacts its maker's update service, the metadata addresses of several clouds,
 * Consul and Vault. All of that is turned off. The allowlist also excludes future fingerprinters.
 */
function configuration(host: Host): string {
  return `data_dir = "${join(host.dir, 'nomad')}"
bind_addr = "${host.address}"
disable_update_check = true
disable_anonymous_signature = true
server {
  enabled = true
  bootstrap_expect = 1
}
client {
  enabled = true
  network_interface = "eth0"
  cpu_total_compute = 4000
  options = {
    "driver.allowlist" = "docker"
    "fingerprint.allowlist" = "arch,cgroup,cpu,host,memory,network,nomad,signal,storage"
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
  }
}
consul {
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}
vault {
  enabled = false
}
plugin "docker" {
  config {
    endpoint = "unix://${host.dockerSocket}"
  }
}
`
}

function jobOf(stack: string): object {
  const TaskGroups = Object.entries(SERVICES).map(([Name, [command, ...args]]) => ({
    Name,
    EphemeralDisk: { SizeMB: 10 },
    Tasks: [
      {
        Name,
        Driver: 'docker',
        Config: { image: IMAGE, command, args },
        Resources: { CPU: 20, MemoryMB: 32 },
        LogConfig: { MaxFiles: 1, MaxFileSizeMB: 1 },
      },
    ],
  }))
  return { ID: stack, Type: 'service', Datacenters: ['dc1'], TaskGroups }
}
