import { StatusError } from '../../runtime/errors.ts'
import type { ServiceSpecInit } from '../../proto/index.ts'
import { checkObjectName, isObjectName } from '../kinds/names.ts'
import { readPayloads } from './objects/secrets-and-configs.ts'
import { readBuilds } from './service/build.ts'
import { checkService } from './reader/check.ts'
import { ComposeDiagnostics } from './file/diagnostics.ts'
import { FILE, FILE_EXTRA } from './keys.ts'
import { linkAliases } from './service/networking.ts'
import { readNetworks } from './objects/networks.ts'
import { oneOffs } from './service/one-offs.ts'
import { withProfiles } from './merge/profiles.ts'
import { explicitProjectName } from './file/project-name.ts'
import { ComposeReader } from './reader/reader.ts'
import { readService } from './service/service.ts'
import { volumesFromSources } from './service/volumes-from.ts'
import type { ComposeContext } from './context.ts'
import { type ComposeOptions, type ComposeText, serviceName, type Stack } from './stack.ts'
import type { ComposeNode } from './file/tree.ts'
import { usedKeys } from './objects/used-keys.ts'
import { readVolumes } from './objects/volumes.ts'
import { backupSecretKeys, readStackBackup } from './x-skein/volume-policy.ts'
import { type ComposeProject, readProject } from './merge/whole-tree.ts'
import { readCheckpoint } from './x-skein/checkpoint.ts'
import { checkServicePlaintext, encryptedSettingIn } from './x-skein/ciphertext.ts'
import { EXTENSION_KEYS } from './x-skein/extensions.ts'
import { readPathSettings } from './x-skein/paths.ts'
import { certificateKeys } from './x-skein/routes.ts'
import { withJobsAsServices } from './service/jobs.ts'

/** Like parseComposeFiles(), but for a single file. */
export function parseCompose(text: string, options: ComposeOptions): Stack {
  return parseComposeFiles([{ fileName: options.fileName, text }], options)
}

/**
 * Merges the files into one tree, omitting services whose profiles are inactive.
 * @throws StatusError InvalidArgument with all errors, one per line: `file:line:column: path: …`
 */
export function composeTree(
  files: readonly ComposeText[],
  options: ComposeOptions,
): { readonly tree: ComposeNode; readonly warnings: readonly string[] } {
  const findings = diagnosticsFor(options)
  const { tree } = activeProject(files, options, findings)
  findings.assertNoErrors()
  return { tree, warnings: findings.warnings }
}

/**
 * Parses compose files (version 3 or compose-spec) into a stack. It follows the rules of `docker
 * stack deploy`, and those of `docker compose` for keys that only Compose supports. See `keys.ts`
 * for how each key is handled. The returned specs are valid, but Skein's defaults have not been
 * applied.
 * @throws StatusError InvalidArgument, see composeTree()
 */
export function parseComposeFiles(files: readonly ComposeText[], options: ComposeOptions): Stack {
  return parseProject(files, options).stack
}

/** Like parseComposeFiles(), but also returns the merged tree (see composeTree()). */
export function parseProject(
  files: readonly ComposeText[],
  options: ComposeOptions,
): { readonly stack: Stack; readonly tree: ComposeNode } {
  const findings = diagnosticsFor(options)
  const { name, tree } = activeProject(files, options, findings)
  const read = findings.attempt(() =>
    readStack(new ComposeReader(withJobsAsServices(tree), ''), name, options, findings),
  )
  findings.assertNoErrors()
  if (read === undefined)
    throw new StatusError('Internal', 'parsing was aborted, but no error was recorded')
  const { warnings, remarks, unsetVariables, fileNames, ciphertexts } = findings
  return { stack: { ...read, warnings, remarks, unsetVariables, fileNames, ciphertexts }, tree }
}

function diagnosticsFor({ decryptor }: ComposeOptions): ComposeDiagnostics {
  return new ComposeDiagnostics(message => decryptor?.conceal(message) ?? message)
}

function activeProject(
  files: readonly ComposeText[],
  options: ComposeOptions,
  findings: ComposeDiagnostics,
): ComposeProject {
  if (files.length === 0) throw new StatusError('InvalidArgument', 'no compose file specified')
  const project = readProject(files, options, findings)
  if (project !== undefined)
    return { ...project, tree: withProfiles(project.tree, options.profiles ?? [], findings) }
  findings.assertNoErrors()
  throw new StatusError('Internal', 'parsing was aborted, but no error was recorded')
}

function readStack(
  root: ComposeReader,
  projectName: string | undefined,
  options: ComposeOptions,
  findings: ComposeDiagnostics,
): Omit<Stack, 'warnings' | 'remarks' | 'unsetVariables' | 'fileNames' | 'ciphertexts'> {
  assertNotVersion1(root)
  root.only(FILE)
  const version = root.get('version')
  if (version !== undefined && !/^3(\.\d+)?$/.test(version.written()))
    version.remark(`version ${version.written()} is treated as version 3`)
  const stack = stackName(root, projectName ?? '', options)
  const declared = root.get('services')
  declared?.spend('services', declared.entries().length)
  const usedSecrets = [
    ...usedKeys(declared, 'secrets'),
    ...certificateKeys(declared),
    ...backupSecretKeys(root),
  ]
  const payloads = (part: 'secrets' | 'configs', used: Iterable<string>) =>
    readPayloads(part, root.get(part), stack, options, new Set(used))
  const secrets = payloads('secrets', usedSecrets)
  const context: ComposeContext = {
    stack,
    options,
    networks: readNetworks(root.get('networks'), stack, declared),
    secrets,
    configs: payloads('configs', usedKeys(declared, 'configs')),
    volumes: readVolumes(root.get('volumes'), stack, options, secrets),
    oneOffs: oneOffs(declared),
    linkAliases: linkAliases(declared),
    volumesFromSources: volumesFromSources(declared),
    hostPaths: [],
    defaultBridgeServices: new Set(),
    services: declared,
    secretsSection: root.get('secrets'),
  }
  for (const [key, volume] of root.get('volumes')?.entries() ?? []) {
    const problem = encryptedSettingIn(context.volumes.get(key))
    if (problem !== undefined) volume.reportError(problem)
  }
  const services = new Map<string, ServiceSpecInit>()
  for (const [name, service] of root.get('services')?.entries() ?? [])
    service.attempt(undefined, () => {
      const before = findings.errorCount
      const spec = readService(name, service, context)
      services.set(name, spec)
      checkServicePlaintext(spec, service, { kind: 'service', key: name })
      // Skip validation after an error: the spec is incomplete and would cause a second, misleading
      // error.
      if (findings.errorCount === before) checkService(spec, service)
    })
  const hasInactiveServices = findings.inactiveServices.length > 0
  if (root.get('services')?.entries().length === 0 || !root.has('services'))
    root.fail(
      hasInactiveServices
        ? 'all services belong to inactive profiles; activate one with --profile'
        : 'the file declares no services',
    )
  const used = new Set(
    [...services.values()].flatMap(spec => (spec.task?.networks ?? []).map(({ target }) => target)),
  )
  const file = { context, services, hasInactiveServices }
  const unused = [...context.networks.values()].filter(({ name }) => !used.has(name))
  const inactiveObjects = [
    ...findings.inactiveServices.map(key => `service ${serviceName(stack, key)}`),
    ...unused.map(({ name }) => `network ${name}`),
  ]
  const checkpointSettings = readCheckpoint(root.get('x-skein')?.given('checkpoint'), file)
  return {
    name: stack,
    ...(checkpointSettings && { checkpointSettings }),
    ...(hasInactiveServices && { inactiveObjects }),
    ...writtenName(root, stack, options),
    isAtomic:
      root.get('x-skein')?.only(FILE_EXTRA, EXTENSION_KEYS).get('atomic')?.boolean() ?? false,
    services,
    networks: new Map([...context.networks].filter(([, { name }]) => used.has(name))),
    defaultBridgeServices: [...context.defaultBridgeServices],
    secrets: context.secrets,
    configs: context.configs,
    volumes: context.volumes,
    builds: readBuilds(context),
    hostPaths: context.hostPaths,
    backupSettings: readStackBackup(root.get('x-skein')?.get('backup'), file),
    pathSettings: readPathSettings(root.get('x-skein')?.get('paths'), context),
    places: placesOf(root, context),
  }
}

function placesOf(root: ComposeReader, context: ComposeContext): ReadonlyMap<string, string> {
  const places = new Map<string, string>()
  for (const [name, service] of root.get('services')?.entries() ?? [])
    places.set(`service ${serviceName(context.stack, name)}`, service.place)
  for (const kind of ['network', 'secret', 'config', 'volume'] as const)
    for (const [key, { name }] of context[`${kind}s`]) {
      const reader = root.get(`${kind}s`)
      places.set(`${kind} ${name}`, (reader?.get(key) ?? reader ?? root).place)
    }
  return places
}

function stackName(root: ComposeReader, name: string, options: ComposeOptions): string {
  const own = root.given('name')
  if (name === '' && own !== undefined)
    return own.fail(
      `"${own.written()}" must contain a letter (a-z) or a digit; change it or use --name`,
    )
  if (name === '') return root.fail('the stack has no name; specify one or set "name" in the file')
  if (explicitProjectName(options) === undefined && own !== undefined && name !== own.written())
    own.warn(
      `stack name normalized to ${name}; names may contain only lowercase letters, digits, "-" and "_"`,
    )
  checkObjectName(name, 'stack')
  return name
}

function writtenName(
  root: ComposeReader,
  stack: string,
  options: ComposeOptions,
): Pick<Stack, 'writtenName'> {
  const written =
    explicitProjectName(options) === undefined ? root.given('name')?.text() : undefined
  return written !== undefined && written !== stack && isObjectName(written)
    ? { writtenName: written }
    : {}
}

/** Rejects version 1 files, which have services at the top level. */
function assertNotVersion1(root: ComposeReader): void {
  if (root.has('services') || !root.isMap) return
  for (const [key, value] of root.entries())
    if (value.isMap && (value.has('image') || value.has('build')))
      value.fail(
        `"${key}" looks like a service in the version 1 file format; move it under "services"`,
      )
}
