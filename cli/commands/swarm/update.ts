import { Command } from 'commander'
import type { ClusterSpec } from '../../../proto/index.ts'
import type { CommandContext } from '../../context.ts'
import { noSettings, usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { EXTERNAL_CA, externalCas } from '../../flags/external-ca.ts'
import { taskHistoryLimit } from '../../flags/swarm.ts'
import { rebalanceConfig } from '../../flags/rebalance.ts'
import type { MutableMessage } from '../../spec/draft.ts'
import { Flags } from '../../spec/flags.ts'
import { changeCluster } from './change.ts'
import { unlockHint } from './init.ts'
import { canonicalCidr } from '../../../services/net/ranges.ts'

/**
 * `swarm update` changes the cluster settings. Settings whose flags are omitted are left unchanged.
 */
export function command(context: CommandContext): Command {
  return new Command('update')
    .description('Update the cluster settings')
    .option(
      '--allowed-subnet-add <cidr>',
      'allow users without the "host" permission to choose subnets in this range (repeatable)',
      collect,
    )
    .option(
      '--allowed-subnet-rm <cidr>',
      'remove an allowed range; existing networks are kept (repeatable)',
      collect,
    )
    .option(
      '--subnet-quota <n>',
      'number of default-sized subnets that a limited role can use (0 selects a quarter of the address pools, up to 256)',
    )
    .option('--autolock [on]', 'require an unlock key to start a stopped manager (true or false)')
    .option('--cert-expiry <duration>', 'validity period of node certificates (minimum: 1h)')
    .option('--dispatcher-heartbeat <duration>', 'interval between agent heartbeats')
    .option(
      '--encrypt-networks [on]',
      'encrypt new networks by default (true or false); for existing networks, run "skein network encrypt"',
    )
    .option('--external-ca <fields>', `${EXTERNAL_CA}; pass '' to remove all external CAs`, collect)
    .option(
      '--node-down-grace <duration>',
      'how long to wait before rescheduling the tasks of a node whose daemon has stopped (0s selects the default of 10s)',
    )
    .option(
      '--rebalance <when>',
      'automatically move tasks from busy nodes to less loaded nodes: auto or off',
    )
    .option(
      '--rebalance-max-moves <n>',
      'maximum number of tasks that rebalancing moves concurrently (default: 1)',
    )
    .option(
      '--task-history-limit <n>',
      'number of stopped tasks to retain per replica (negative: no limit)',
    )
    .option(
      '--revision-limit <n>',
      'number of revisions to retain per service or stack, excluding pinned revisions (0 selects the default of 20)',
    )
    .action(async (values: Readonly<Record<string, unknown>>) => {
      if (Object.keys(values).length === 0) throw noSettings('swarm')
      const api = await context.connect()
      const flags = new Flags(values)
      const cas = flags.has('externalCa')
        ? await externalCas(context, flags.list('externalCa'))
        : undefined
      const { before, after } = await changeCluster(api, spec => {
        editCluster(spec, flags)
        if (cas !== undefined) spec.externalCas = [...cas]
      })
      context.stdout.write('Swarm updated.\n')
      if (before.spec?.autolock === true || after.spec?.autolock !== true) return
      const { key } = await api.control.getUnlockKey({})
      context.stdout.write(`\n${unlockHint(key)}`)
    })
}

/** Applies the flags to a cluster's spec. @throws Failure for an invalid value */
function editCluster(spec: MutableMessage<ClusterSpec>, flags: Flags): void {
  spec.autolock = flags.toggle('autolock') ?? spec.autolock
  spec.encryptNetworks = flags.toggle('encryptNetworks') ?? spec.encryptNetworks
  spec.certificateValidityMs = flags.durationMs('certExpiry') ?? spec.certificateValidityMs
  spec.heartbeatMs = flags.durationMs('dispatcherHeartbeat') ?? spec.heartbeatMs
  spec.nodeDownGraceMs = flags.durationMs('nodeDownGrace') ?? spec.nodeDownGraceMs
  spec.rebalance = rebalanceConfig(spec.rebalance ?? null, flags)
  spec.revisionLimit = flags.number('revisionLimit', 0, 1_000) ?? spec.revisionLimit
  if (['allowedSubnetAdd', 'allowedSubnetRm', 'subnetQuota'].some(name => flags.has(name)))
    editSubnetPolicy(spec, flags)
  const history = flags.text('taskHistoryLimit')
  if (history !== undefined) spec.taskHistoryLimit = taskHistoryLimit(history)
}

function editSubnetPolicy(spec: MutableMessage<ClusterSpec>, flags: Flags): void {
  const { allowed, quota } = spec.subnetPolicy ?? { allowed: [] as string[], quota: 0 }
  const removed = flags.list('allowedSubnetRm').map(canonicalCidr)
  const unknown = removed.find(range => !allowed.includes(range))
  if (unknown !== undefined)
    throw usage(`${unknown} is not one of the allowed ranges (${allowed.join(', ') || 'none'})`)
  spec.subnetPolicy = {
    allowed: [
      ...allowed.filter(range => !removed.includes(range)),
      ...flags.list('allowedSubnetAdd'),
    ],
    quota: flags.number('subnetQuota', 0, 1_000_000) ?? quota,
  }
}
