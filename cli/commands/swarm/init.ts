import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { collect } from '../../filters.ts'
import { EXTERNAL_CA, externalCas } from '../../flags/external-ca.ts'
import { type PlaceFlags, SKIP_CHECKS, placeOf, withPlace } from '../../flags/place.ts'
import { availabilityOf, taskHistoryLimit } from '../../flags/swarm.ts'
import { durationMs, wholeNumber } from '../../flags/values.ts'
import { Flags } from '../../spec/flags.ts'

const TASK_HISTORY_LIMIT = '5'

interface InitFlags extends PlaceFlags {
  readonly availability?: string
  readonly skipChecks?: boolean
  readonly defaultAddrPool?: readonly string[]
  readonly defaultAddrPoolMaskLength?: string
  readonly taskHistoryLimit: string
  readonly certExpiry?: string
  readonly dispatcherHeartbeat?: string
  readonly forceNewCluster?: boolean
  readonly autolock?: boolean
  readonly clusterName?: string
  readonly encryptNetworks?: string | true
  readonly externalCa?: readonly string[]
}

/** `swarm init` creates a cluster with this node as its only manager. */
export function command(context: CommandContext): Command {
  return withPlace(new Command('init'))
    .description('Initialize a new cluster with this node as its first manager')
    .option(
      '--availability <availability>',
      'availability of the node: active, pause or drain (default: active)',
    )
    .option('--autolock', 'require an unlock key to start a stopped manager')
    .option('--cert-expiry <duration>', 'validity period of node certificates (default: 2160h)')
    .option('--cluster-name <name>', 'name of the cluster')
    .option(
      '--default-addr-pool <cidr>',
      'address pool from which network subnets are allocated (repeatable)',
      collect,
    )
    .option(
      '--default-addr-pool-mask-length <bits>',
      'prefix length of the subnets allocated from the pool (default: 20)',
    )
    .option('--dispatcher-heartbeat <duration>', 'interval between agent heartbeats')
    .option(
      '--encrypt-networks [on]',
      'encrypt the traffic of containers, published ports and routes between nodes: true or false (default: true)',
    )
    .option(
      '--external-ca <fields>',
      `${EXTERNAL_CA}; cacert is the path to the root CA certificate`,
      collect,
    )
    .option('--force-new-cluster', 'not supported; use skein cluster recover instead')
    .option(
      '--task-history-limit <n>',
      'number of stopped tasks to retain per replica (negative: no limit)',
      TASK_HISTORY_LIMIT,
    )
    .option(...SKIP_CHECKS)
    .action(async (flags: InitFlags) => {
      const api = await context.connect()
      const response = await api.local.init({
        ...placeOf(flags),
        skipChecks: flags.skipChecks ?? false,
        availability: availabilityOf(flags.availability),
        defaultAddressPools: flags.defaultAddrPool ?? [],
        defaultSubnetSize: wholeNumber(
          '--default-addr-pool-mask-length',
          flags.defaultAddrPoolMaskLength ?? '0',
        ),
        taskHistoryLimit: taskHistoryLimit(flags.taskHistoryLimit),
        certificateValidityMs: durationMs('--cert-expiry', flags.certExpiry) ?? 0,
        heartbeatMs: durationMs('--dispatcher-heartbeat', flags.dispatcherHeartbeat) ?? 0,
        forceNewCluster: flags.forceNewCluster ?? false,
        autolock: flags.autolock ?? false,
        unencrypted: new Flags({ ...flags }).toggle('encryptNetworks') === false,
        clusterName: flags.clusterName ?? '',
        externalCas: await externalCas(context, flags.externalCa ?? []),
      })
      for (const warning of response.warnings) context.stderr.write(`Warning: ${warning}\n`)
      context.stdout.write(
        `Swarm initialized: current node (${response.nodeId}) is now a manager.\n\n` +
          `${joinHint('worker', response.workerToken, response.address)}\n` +
          "To add a manager to this swarm, run 'skein swarm join-token manager' and follow the instructions.\n\n" +
          'A single manager is a single point of failure. A cluster with three managers tolerates the loss of one.\n',
      )
      if (response.unlockKey !== '') context.stdout.write(`\n${unlockHint(response.unlockKey)}`)
    })
}

/** Returns the message that shows the unlock key and explains how to unlock a manager. */
export function unlockHint(key: string): string {
  return (
    "To unlock a swarm manager after it restarts, run the 'skein swarm unlock' command and provide the following key:\n\n" +
    `    ${key}\n\n` +
    'Remember to store this key in a password manager, since without it you will not be able to restart the manager.\n'
  )
}

/** Returns the message that explains how to join another node to the cluster. */
export function joinHint(role: 'worker' | 'manager', token: string, address: string): string {
  return (
    `To add a ${role} to this swarm, run the following command:\n\n` +
    `    skein swarm join --token ${token} ${address}\n`
  )
}
