import type { NodeDescription } from '../../proto/index.ts'

/** The fields of a node's description that are read from the host, and not from its engine. */
const HOST_FIELDS = [
  'hostname',
  'skeinVersion',
  'skeinBuild',
  'dataPathAddress',
  'metricsAddress',
  'wireguardPublicKey',
  'underlayMtu',
  'hostRoutes',
  'policyRoutes',
  'hasWatchdog',
  'ipv6',
  'apiAddress',
  'certificateIssuer',
  'trustedRoots',
  'logFormat',
  'diskPressure',
  'diskExhausted',
  'memory',
  'natMissing',
  'listeners',
  'sshPorts',
] as const

export type HostDescription = Pick<NodeDescription, (typeof HOST_FIELDS)[number]>

/** Returns undefined if the agent had not read its host yet, which always gives a version. */
export function hostDescriptionOf(
  description: NodeDescription | null,
): HostDescription | undefined {
  if (!description?.skeinVersion) return undefined
  return Object.fromEntries(HOST_FIELDS.map(name => [name, description[name]])) as HostDescription
}
