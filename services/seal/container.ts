// Declares what a sealed copy does with each field of a container spec.
import type * as P from '../../proto/index.ts'
import { CONTAINER_SPEC } from '../permissions/container.ts'
import { each, PLAIN_MAP, plain } from '../permissions/field.ts'
import { joiningMode, serviceOfMode } from '../service/joined.ts'
import { SEALED_LABELS } from './labels.ts'
import { SEALED_MOUNT } from './mounts.ts'
import { emptied, fields, items, type MessageRule, type SealRule } from './rule.ts'

/** Capabilities that require the "host" permission, but open no way out of a container. */
const CONFINED_CAPABILITY = /^(?:CAP_)?(?:IPC_LOCK|SYS_PTRACE|SYS_RESOURCE)$/i
/** This would let the copy's processes take the CPU from production's. */
const SCHEDULING_CAPABILITY = /^(?:CAP_)?SYS_NICE$/i

const NAMESPACE_MODE: SealRule<string> = {
  seal(mode, context) {
    const joined = serviceOfMode(mode)
    if (joined === undefined) return mode
    const own = context.service(joined)
    if (own === undefined) context.reject(`sharing a namespace with service ${joined}`)
    return joiningMode(own ?? joined)
  },
}

const HOOK = fields<P.Hook>(plain('command user privileged dir env'))
const STEP_IMAGE = fields<P.StepImage>({
  ...plain('name registryAuth'),
  version: fields<P.ImageVersion>(plain('id content digest')),
})
const STEP = fields<P.PreStartStep>({
  ...plain('command user privileged dir env timeoutMs force'),
  image: STEP_IMAGE,
  overrides: fields<P.StepOverrides>(plain('entrypoint noCommand capAdd unprivileged readOnly')),
})

const CONTAINER_FIELDS = fields<P.ContainerSpec>({
  // hostAccessOf() rejects the values of these fields that reach the host.
  ...plain('privileged deviceCgroupRules securityOptions usernsMode cgroupParent cgroupnsMode'),
  ...plain('runtime'),
  ...each('networkMode pidMode ipcMode', NAMESPACE_MODE),
  devices: items(fields<P.Device>(plain('pathOnHost pathInContainer permissions'))),
  deviceRequests: items(
    fields<P.DeviceRequest>({
      ...plain('driver count deviceIds capabilities'),
      options: PLAIN_MAP,
    }),
  ),
  ...each('postStart preStop', items(HOOK)),
  preStart: fields<P.PreStart>({ steps: items(STEP), serviceImage: STEP_IMAGE }),
  capAdd: items<string>({
    seal(name, context) {
      if (!SCHEDULING_CAPABILITY.test(name)) return name
      context.drop('CPU and memory privileges')
      return null
    },
  }),
  oomScoreAdj: {
    seal(score, context) {
      if (score < 0) context.drop('CPU and memory privileges')
      return Math.max(score, 0)
    },
  },

  ...plain('image imageId imageContent imageDigest imagePlatforms imageEmulated'),
  ...plain('platform isolation command args env hostname domainname dir user groups init tty'),
  ...plain('openStdin readOnly stopSignal stopGraceMs capDrop pidsLimit shmSizeBytes umask'),
  // An entry only gives a name to an address, which a sealed network does not lead to.
  ...plain('hosts'),
  // The engine accepts only sysctls that are scoped to the container's namespaces.
  sysctls: PLAIN_MAP,
  labels: SEALED_LABELS,
  mounts: items(SEALED_MOUNT),
  secrets: items<P.SecretReference>({ seal: (reference, context) => context.secret(reference) }),
  configs: items<P.ConfigReference>({ seal: (reference, context) => context.config(reference) }),
  dns: fields<P.DnsConfig>({ ...plain('search options'), nameservers: emptied('DNS servers') }),
  ulimits: items(fields<P.Ulimit>(plain('name soft hard'))),
  healthcheck: fields<P.Healthcheck>(
    plain('test intervalMs timeoutMs startPeriodMs startIntervalMs retries'),
  ),
  pull: fields<P.PullOptions>(plain('registryAuth policy')),
})

export const SEALED_CONTAINER: MessageRule<P.ContainerSpec> = {
  seal(given, context) {
    const container = CONTAINER_FIELDS.seal(given, context)
    for (const access of hostAccessOf(container)) context.reject(access)
    return container
  },
}

/** Whatever requires the "host" permission cannot be sealed, unless another rule has checked it. */
function hostAccessOf(container: P.ContainerSpec): readonly string[] {
  const unjoined = (mode: string): string => (serviceOfMode(mode) === undefined ? mode : '')
  const unchecked = {
    ...container,
    mounts: [],
    capAdd: container.capAdd.filter(name => !CONFINED_CAPABILITY.test(name)),
    pidMode: unjoined(container.pidMode),
    ipcMode: unjoined(container.ipcMode),
  }
  return CONTAINER_SPEC.hostAccess?.(unchecked) ?? []
}
