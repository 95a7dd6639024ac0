import type { ContainerSpecInit } from '../../../proto/index.ts'
import { joiningMode } from '../../service/joined.ts'
import { serviceOf } from './container-name.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { ComposeContext } from '../context.ts'
import { serviceName } from '../stack.ts'

// Handles `service:NAME` and `container:NAME` in network_mode, pid and ipc, which join the
// namespace of another service's container.

/**
 * Returns the service that a `service:` or `container:` mode refers to. Returns undefined for other
 * modes and for containers that are not in the file.
 */
export function joinedBy(mode: string, services: ComposeReader | undefined): string | undefined {
  const [, kind, name = ''] = /^(service|container):(.+)$/.exec(mode) ?? []
  if (kind === undefined) return undefined
  return kind === 'container' ? serviceOf(name, services) : name
}

/**
 * Converts a namespace mode to the cluster's format. Returns undefined if the mode does not join
 * another container.
 */
export function readJoining(mode: ComposeReader, context: ComposeContext): string | undefined {
  const text = mode.text()
  if (!/^(?:service|container):/.test(text)) return undefined
  const target = joinedBy(text, context.services)
  if (target === undefined)
    return mode.fail(
      `no service in this file has container_name: ${text.split(':')[1]}, and a service cannot join a standalone container; run this project with docker compose against the cluster's socket instead`,
    )
  if (context.services?.has(target) !== true)
    return mode.fail(`service "${target}" is not defined or its profile is not active`)
  return joiningMode(serviceName(context.stack, target))
}

/**
 * Clears the hostname, extra hosts and DNS settings, because a container that joins another
 * container's network inherits them.
 */
export function withoutOwnNames(
  container: ContainerSpecInit,
  service: ComposeReader,
): ContainerSpecInit {
  for (const key of ['hostname', 'extra_hosts', 'dns', 'dns_search', 'dns_opt'])
    service
      .given(key)
      ?.warn(
        'ignored because this setting is inherited from the service whose network this service joins',
      )
  return { ...container, hostname: '', hosts: [], dns: null }
}
