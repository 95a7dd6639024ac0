// Connects a lab's cluster to real ntfy and SMTP servers, a webhook and mocks of the chat services.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type Ntfy, startNtfy } from '../../lab/alerts/ntfy.ts'
import { type Receiver, startReceiver } from '../../lab/alerts/receiver.ts'
import type { Host, Lab } from '../../lab/lab.ts'
import { Cluster, type ClusterOptions } from '../../support/cluster.ts'

export interface AlertedCluster {
  readonly cluster: Cluster
  readonly ntfy: Ntfy
  readonly receiver: Receiver
  /** Creates a channel through a host, as a user would. */
  readonly createChannel: (
    via: Host,
    name: string,
    type: string,
    url: string,
    ...flags: string[]
  ) => Promise<void>
}

/** Starts the receivers on the lab's client, and a cluster whose daemons trust them. */
export async function alertedCluster(
  t: Test,
  lab: Lab,
  options: ClusterOptions = {},
): Promise<AlertedCluster> {
  const ntfy = await startNtfy(lab.client)
  t.teardown(() => ntfy.stop())
  const receiver = await startReceiver(lab.client)
  t.teardown(() => receiver.stop())
  const roots = join(lab.client.dir, 'receivers.pem')
  writeFileSync(roots, `${ntfy.rootPem}\n${receiver.rootPem}\n`)
  const daemonEnv = () => ({ NODE_EXTRA_CA_CERTS: roots })
  const cluster = await Cluster.up(lab, { ...options, daemonEnv })
  return {
    cluster,
    ntfy,
    receiver,
    async createChannel(via, name, type, url, ...flags) {
      const plain = url.startsWith('http:') ? ['--allow-http'] : []
      const create = ['alert', 'channel', 'create', name, '--type', type, '--url-stdin']
      const argv = cluster.command(...create, ...plain, ...flags)
      const { code, stderr } = await via.exec(argv, { input: `${url}\n` })
      if (code !== 0) throw new Error(`the channel ${name} was not created: ${stderr}`)
    },
  }
}
