import { codec } from '../../proto/codec.ts'
import { type ServiceSpec, type StandaloneContainerSpec, v1 } from '../../proto/index.ts'
import { SUBNETS_MAX } from '../net/subnets.ts'

const KIB = 1024

/**
 * Size limits that the managers enforce. Each limit allows for everything that is stored with the
 * object; for example, a service and its previous spec must fit in one transaction of at most 1.5
 * MiB. docs/reference/limits.md is generated from this table.
 */
export const LIMITS = {
  specBytes: {
    most: 720 * KIB,
    what: 'spec of a service or of a container; published ports count three times',
  },
  environmentBytes: { most: 512 * KIB, what: 'all environment variables of a container' },
  /**
   * Linux cannot start a program with an environment variable or argument longer than this
   * (MAX_ARG_STRLEN minus the terminating NUL).
   */
  variableBytes: {
    most: 128 * KIB - 1,
    what: 'one environment variable with its name, or one word of a command',
  },
  labelBytes: { most: 256 * KIB, what: 'all labels of an object, with their keys' },
  secretBytes: { most: 500 * KIB, what: 'content of a secret' },
  configBytes: { most: 1000 * KIB, what: 'content of a config' },
  sourceBytes: {
    most: 256 * KIB,
    what: 'compose file and variables that a stack keeps; a larger file is deployed but not kept',
  },
  /** HAProxy receives them in one command, which must fit in its buffer. */
  certificateBytes: { most: 14 * KIB, what: "a site's certificate chain and key, in PEM" },
  requestBytes: { most: 4096 * KIB, what: 'one request to a manager' },
  /** The time that parsing takes depends on the number of values more than on their size. */
  requestValues: { most: 200_000, what: 'values in one request' },
  /**
   * The largest replica count that has been benchmarked. A higher count is probably a typo and
   * would exhaust the managers' memory.
   */
  replicas: { most: 100_000, what: 'tasks of one service' },
  objects: { most: 100_000, what: 'objects of each kind except tasks, such as services' },
  mounts: { most: 2_000, what: 'mounts of a service' },
  routes: { most: 5_000, what: 'routes of a service or of a container' },
  routePathBytes: { most: 512, what: 'path of a route' },
  routeHeaders: { most: 32, what: 'request headers or response headers of a route' },
  routeHeaderBytes: {
    most: 4 * KIB,
    what: 'all request headers or all response headers of a route, with their names',
  },
  routeClients: { most: 256, what: 'CIDRs in the allow list of a route' },
  routeUsers: { most: 256, what: 'basic auth users of a route' },
  subnets: { most: SUBNETS_MAX, what: 'subnets of a network' },
} as const

export type SpecLimit = keyof typeof LIMITS

const services = codec(v1.ServiceSpec)
const endpoints = codec(v1.EndpointSpec)
const containers = codec(v1.StandaloneContainerSpec)

/**
 * The stored size of a service spec. Published ports are counted three times, because the store
 * also holds the current and previous port allocations.
 */
export function serviceBytes(spec: ServiceSpec | null): number {
  if (spec === null) return 0
  const ports = spec.endpoint === null ? 0 : endpoints.encode(spec.endpoint).length
  return services.encode(spec).length + 2 * ports
}

export function containerBytes(spec: StandaloneContainerSpec): number {
  return containers.encode(spec).length
}

/** Returns the size of a spec that exceeds a whole transaction, and 0 for any other spec. */
export function unstorableBytes(spec: ServiceSpec): number {
  const { length } = services.encode(spec)
  return length > 1536 * KIB ? length : 0
}
