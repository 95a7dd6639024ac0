import { Command } from 'commander'
import { type LocalInfoResponse, NodeState, type RootCa, TaskState } from '../../../proto/index.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { observedState } from '../../../services/task/task.ts'
import { formatNanoCpus } from '../../../services/resource/parse.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { renderObject } from '../../output/object.ts'
import { bytesText, type PrettyEntry, pretty } from '../../output/pretty.ts'
import { infoObject, localLines } from '../swarm/info.ts'
import { inspectFormatOption } from '../../output/report.ts'

const HOUR_MS = 3_600_000
/** Default heartbeat interval, used when the cluster spec does not set one. */
const HEARTBEAT_MS = 1_000

/**
 * `info` shows information about this node and, if the node has joined a cluster, about that
 * cluster.
 */
export function command(context: CommandContext): Command {
  return new Command('info')
    .description('Show information about this node and the cluster')
    .addOption(inspectFormatOption())
    .action(async (flags: { readonly format?: string }) => {
      const api = await context.connect()
      const info = await api.local.info({})
      let totals: ClusterTotals | undefined
      try {
        if (info.state === 'active') totals = await clusterTotals(api)
      } finally {
        // Print the node's state even if the cluster is unavailable, because that is when users
        // need it most.
        context.stdout.write(infoText(info, totals, flags.format))
      }
    })
}

type ClusterTotals = Awaited<ReturnType<typeof clusterTotals>>

function infoText(
  info: LocalInfoResponse,
  totals: ClusterTotals | undefined,
  format: string | undefined,
): string {
  if (format !== undefined) {
    const object = { ...infoObject(info), Cluster: totals ?? null }
    return renderObject(object, format)
  }
  const node: readonly PrettyEntry[] = [
    ['Version', info.version],
    ['Hostname', info.description?.hostname],
    ['Engine', info.description?.engine?.version],
    ...localLines(info),
  ]
  const cluster: readonly PrettyEntry[] =
    totals === undefined
      ? []
      : [
          ['Nodes', `${totals.ReadyNodes} of ${totals.Nodes} ready`],
          ['Managers', totals.Managers],
          ['Leader', totals.Leader],
          ['Services', totals.Services],
          ['Tasks running', totals.RunningTasks],
          ['CPUs', totals.NCPU],
          ['Memory', bytesText(totals.MemTotal)],
          ['Task history limit', totals.TaskHistoryLimit],
          ['Heartbeat', `${totals.HeartbeatMs} ms`],
          ['Certificate validity', `${totals.CertificateValidityMs / HOUR_MS} h`],
          ['Default address pools', totals.DefaultAddressPools.join(', ')],
          ['Allowed subnets', totals.AllowedSubnets.join(', ')],
          ['Subnet quota', totals.SubnetQuota || ''],
          ['Autolock managers', totals.AutoLockManagers ? 'yes' : 'no'],
          ['Root rotation in progress', totals.RootRotationInProgress ? 'yes' : 'no'],
          ['External CAs', totals.ExternalCAs.map(ca => [ca.Protocol, caText(ca)] as const)],
          ['CA error', totals.CAError],
        ]
  return pretty([
    ['Node', node],
    ['Cluster', cluster],
  ])
}

async function clusterTotals(api: Api) {
  const [{ cluster }, { nodes }, { services }, { tasks }] = await Promise.all([
    api.control.getCluster({}),
    api.control.listNodes({}),
    api.control.listServices({}),
    api.control.listTasks({}),
  ])
  const leader = nodes.find(node => node.manager?.leader === true)
  const sum = (of: (node: (typeof nodes)[number]) => number): number =>
    nodes.reduce((total, node) => total + of(node), 0)
  return {
    Nodes: nodes.length,
    ReadyNodes: nodes.filter(node => node.status?.state === NodeState.NODE_READY).length,
    Managers: nodes.filter(node => node.manager !== null).length,
    Leader: leader === undefined ? '' : nodeName(leader),
    Services: services.length,
    RunningTasks: tasks.filter(task => observedState(task) === TaskState.RUNNING).length,
    NCPU: Number(formatNanoCpus(sum(node => node.description?.resources?.nanoCpus ?? 0))),
    MemTotal: sum(node => node.description?.resources?.memoryBytes ?? 0),
    TaskHistoryLimit: cluster?.spec?.taskHistoryLimit ?? 0,
    HeartbeatMs: cluster?.spec?.heartbeatMs || HEARTBEAT_MS,
    CertificateValidityMs: cluster?.spec?.certificateValidityMs ?? 0,
    DefaultAddressPools: cluster?.spec?.defaultAddressPools ?? [],
    AllowedSubnets: cluster?.spec?.subnetPolicy?.allowed ?? [],
    SubnetQuota: cluster?.spec?.subnetPolicy?.quota ?? 0,
    Rebalance: cluster?.spec?.rebalance?.auto === true ? 'auto' : 'off',
    RebalanceMaxMoves: cluster?.spec?.rebalance?.maxMoves || 1,
    AutoLockManagers: cluster?.spec?.autolock ?? false,
    RootRotationInProgress: (cluster?.rootCa?.nextCertificatePem ?? '') !== '',
    ExternalCAs: (cluster?.spec?.externalCas ?? []).map(ca => ({
      Protocol: ca.protocol,
      URL: ca.url,
      IsAsked: ca.rootPem.trim() === issuingRoot(cluster?.rootCa),
    })),
    CAError: cluster?.caError ?? '',
  }
}

function caText(ca: { readonly URL: string; readonly IsAsked: boolean }): string {
  return ca.IsAsked ? ca.URL : `${ca.URL} (not in use: signs with a different root CA)`
}

function issuingRoot(rootCa: RootCa | null | undefined): string | undefined {
  return (rootCa?.issueNext ? rootCa.nextCertificatePem : rootCa?.certificatePem)?.trim()
}
