import { X509Certificate } from 'node:crypto'
import { Command } from 'commander'
import {
  type Cluster,
  type ExternalCa,
  type Node,
  type Wait,
  WaitReason,
} from '../../../proto/index.ts'
import { rootDigest } from '../../../proto/join-token.ts'
import { namesText } from '../../../services/format/counted.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Exit, Failure, usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { certificateFile, EXTERNAL_CA, externalCas } from '../../flags/external-ca.ts'
import { durationMs } from '../../flags/values.ts'
import { flagOf } from '../../spec/flags.ts'
import { changeCluster } from './change.ts'
import { timeoutOption } from '../../spec/options.ts'
import { poll, type Polling } from '../../wait/poll.ts'
import { timeoutOf, type WaitFlags } from '../wait.ts'
import { waitCause, waitOf } from '../../../services/wait/wait.ts'
import { WaitReporter } from '../../wait/reporter.ts'

const POLL_MS = 200

interface CaFlags extends WaitFlags {
  readonly fingerprint?: boolean
  readonly rotate?: boolean
  readonly certExpiry?: string
  readonly caCert?: string
  readonly caKey?: string
  readonly externalCa?: readonly string[]
}

/** `swarm ca` prints the root CA certificate, or rotates it on every node. */
export function command(context: CommandContext): Command {
  return new Command('ca')
    .description("Display or rotate the cluster's root CA certificate")
    .option('--fingerprint', "print the certificate's SHA-256 fingerprint, for skein login")
    .option(
      '--rotate',
      'rotate the root CA; this reissues all node certificates and changes the join tokens',
    )
    .option('--ca-cert <file>', 'with --rotate: path to the new root CA certificate (PEM)')
    .option('--ca-key <file>', 'with --ca-cert: path to the private key of the new root CA (PEM)')
    .option('--external-ca <fields>', `with --ca-cert: ${EXTERNAL_CA}`, collect)
    .option('--cert-expiry <duration>', 'with --rotate: validity period of node certificates')
    .option(
      '-d, --detach',
      'with --rotate: exit immediately instead of waiting for the rotation to finish',
    )
    .option('-q, --quiet', 'with --rotate: suppress progress output')
    .addOption(timeoutOption('no limit', '--rotate'))
    .action(async ({ fingerprint = false, ...flags }: CaFlags) => {
      if (fingerprint && flags.rotate === true)
        throw usage('--fingerprint and --rotate cannot be used together')
      const api = await context.connect()
      if (flags.rotate !== true) {
        const [name] = Object.keys(flags)
        if (name !== undefined) throw usage(`${flagOf(name)} requires the --rotate flag`)
        const pem = presentRoot(await clusterOf(api))
        context.stdout.write(fingerprint ? `${new X509Certificate(pem).fingerprint256}\n` : pem)
        return
      }
      const validityMs = durationMs('--cert-expiry', flags.certExpiry)
      const { cas, ...root } = await suppliedRoot(context, flags)
      await changeCluster(
        api,
        spec => {
          spec.certificateValidityMs = validityMs ?? spec.certificateValidityMs
          if (cas !== undefined) spec.externalCas = [...cas]
        },
        { rotateRoot: true, ...root },
      )
      if (flags.detach === true) return
      context.stdout.write(await untilRotated(context, api, flags))
    })
}

/**
 * Reads the root CA certificate and key supplied by the user, and the external CAs that sign with
 * that root.
 */
async function suppliedRoot(
  context: CommandContext,
  { caCert, caKey, externalCa }: CaFlags,
): Promise<{
  readonly rootCertificatePem: string
  readonly rootKeyPem: string
  readonly cas: readonly ExternalCa[] | undefined
}> {
  if (caCert === undefined) {
    if (caKey !== undefined) throw usage('--ca-key requires the --ca-cert flag')
    if (externalCa !== undefined)
      throw usage(
        "rotating to an external CA requires the --ca-cert flag to specify the external CA's cert",
        'to add an external CA for the current root certificate, run: skein swarm update --external-ca protocol=cfssl,url=URL',
      )
    return { rootCertificatePem: '', rootKeyPem: '', cas: undefined }
  }
  if (caKey === undefined && externalCa === undefined)
    throw usage(
      '--ca-cert requires that a --ca-key flag and/or --external-ca flag be provided as well',
    )
  const rootCertificatePem = await certificateFile(context, '--ca-cert', caCert)
  const rootKeyPem =
    caKey === undefined ? '' : Buffer.from(await context.readFile(caKey)).toString('utf8')
  const cas = externalCa && (await externalCas(context, externalCa))
  return {
    rootCertificatePem,
    rootKeyPem,
    // As in Docker, every external CA is assumed to sign with the root given by --ca-cert.
    cas: cas?.map(ca => ({ ...ca, rootPem: rootCertificatePem })),
  }
}

function untilRotated(context: CommandContext, api: Api, flags: WaitFlags): Promise<string> {
  let last = { text: '', waiting: '' }
  const waits = new WaitReporter(context, flags.quiet)
  const wait = (): Wait =>
    waitOf(WaitReason.WAIT_CA_ROTATION, { subject: last.waiting || 'the managers' })
  const polling: Polling = {
    periodMs: POLL_MS,
    timeoutMs: timeoutOf(flags) ?? Infinity,
    // Managers are expected to be unavailable while they rotate their certificates.
    outageMs: Infinity,
    timedOut: () =>
      new Failure(`timed out ${waitCause(wait())}`, {
        exit: Exit.TIMEOUT,
        next: [wait().override],
      }),
    why: () => waits.lines(),
    continues: 'the rotation continues in the background',
    next: [],
  }
  return poll(context, polling, async () => {
    const [cluster, { nodes }] = await Promise.all([clusterOf(api), api.control.listNodes({})])
    if (!cluster.rootCa?.nextCertificatePem) return presentRoot(cluster)
    const now = progress(cluster, nodes)
    if (now.text !== last.text && flags.quiet !== true) context.stderr.write(`${now.text}\n`)
    last = now
    waits.observe(wait())
    return undefined
  })
}

function progress(
  { rootCa }: Cluster,
  nodes: readonly Node[],
): { readonly text: string; readonly waiting: string } {
  const next = rootDigest(rootCa?.nextCertificatePem ?? '')
  const trusting = nodes.filter(node => node.description?.trustedRoots.includes(next))
  const moved = nodes.filter(node => node.description?.certificateIssuer === next)
  const left = nodes.filter(node => !moved.includes(node)).map(nodeName)
  const of = nodes.length
  return {
    text: `rotated CA certificates: ${trusting.length}/${of} nodes · rotated TLS certificates: ${moved.length}/${of} nodes`,
    waiting: namesText(left),
  }
}

async function clusterOf(api: Api): Promise<Cluster> {
  const { cluster } = await api.control.getCluster({})
  if (cluster === null)
    throw new Failure('the cluster has not finished initializing; try again in a few seconds')
  return cluster
}

function presentRoot({ rootCa }: Cluster): string {
  return `${rootCa?.certificatePem.trim() ?? ''}\n`
}
