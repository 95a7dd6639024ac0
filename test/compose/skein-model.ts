// Converts the stack that `skein deploy` reads from a project into a Model.
import { readFileSync } from 'node:fs'
import type { CommandContext } from '../../cli/context.ts'
import { findPath } from '../../cli/find-path.ts'
import type { ComposeFiles } from '../../services/compose/deploy/project.ts'
import { composeFiles, readProject } from '../../cli/stack/file.ts'
import { make } from '../../proto/codec.ts'
import { type NetworkSpecInit, type SecretSpecInit, v1 } from '../../proto/index.ts'
import type { DeclaredObject, Stack } from '../../services/compose/stack.ts'
import type { Model, Settings } from './model.ts'
import type { Project } from './project.ts'
import { labelsOf, mapOf, serviceOf } from './skein-service.ts'

/**
 * A template that expands to an empty string. It stands in for empty content, which the cluster
 * cannot store directly.
 */
const EMPTY = '{{""}}'

/**
 * Reads the files with the same code as the CLI.
 * @throws an error that lists every problem, one per line
 */
export async function skeinStack(project: Project, find = findPath): Promise<Stack> {
  return readProject(await skeinFiles(project, find), undefined).stack
}

export function skeinFiles({ files, env }: Project, find: typeof findPath): Promise<ComposeFiles> {
  const context: Partial<CommandContext> = {
    env,
    stderr: { write() {}, copy() {}, draw() {}, isTty: false, columns: 80 },
    readFile: path => Promise.resolve(readFileSync(path)),
    readFileSync,
    findPath: find,
  }
  return composeFiles(context as CommandContext, files, {})
}

/** @throws StatusError if one of a service's templates cannot be expanded */
export function skeinModel(stack: Stack): Model {
  return {
    name: stack.name,
    services: new Map([...stack.services.keys()].map(key => [key, serviceOf(key, stack)])),
    networks: section(stack.networks, networkOf),
    volumes: section(stack.volumes, ({ driver, options, labels }) => ({
      driver,
      driver_opts: mapOf(options),
      labels: labelsOf(labels),
    })),
    configs: section(stack.configs, payloadOf),
    secrets: section(stack.secrets, payloadOf),
  }
}

function section<S>(
  objects: ReadonlyMap<string, DeclaredObject<S>>,
  convert: (spec: S) => Settings,
): ReadonlyMap<string, Settings> {
  return new Map(
    [...objects].map(([key, declared]) => [
      key,
      { name: declared.name, ...(declared.external ? { external: true } : convert(declared.spec)) },
    ]),
  )
}

function networkOf(init: NetworkSpecInit): Settings {
  const spec = make(v1.NetworkSpec, init)
  const subnets = [...spec.ipam, ...spec.ipv6Ipam].map(
    ({ subnet, gateway, range, reserved }) =>
      [subnet, { gateway, ip_range: range, aux_addresses: mapOf(reserved) }] as const,
  )
  return {
    driver: spec.driver,
    driver_opts: mapOf({ ...spec.driverOptions, ...(spec.encrypted && { encrypted: 'true' }) }),
    labels: labelsOf(spec.annotations?.labels),
    internal: spec.internal,
    attachable: spec.attachable,
    enable_ipv4: true,
    enable_ipv6: spec.ipv6,
    ipam: { config: new Map(subnets) },
  }
}

function payloadOf(init: SecretSpecInit): Settings {
  const { annotations, data, driver, templating } = make(v1.SecretSpec, init)
  const content = Buffer.from(data).toString()
  return {
    ...(content === EMPTY && templating !== null
      ? {}
      : { content, template_driver: templating?.name }),
    labels: labelsOf(annotations?.labels),
    driver: driver?.name,
    driver_opts: mapOf(driver?.options),
  }
}
