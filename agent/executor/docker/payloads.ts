import type { Config, Secret, Task } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import type { QuotingOptions } from '../../../services/format/parse-error.ts'
import { type PayloadSources, expandPayload } from '../../../services/template/expand.ts'
import { plainFile, referencedFile } from '../files.ts'
import type { TaskFile } from '../task-file.ts'
import type { TaskObjects } from '../types.ts'

const SECRETS_DIR = '/run/secrets'
export const RESOLV_CONF = '/etc/resolv.conf'

/**
 * Returns the names of the secrets and configs that the task references but that the managers have
 * not sent yet.
 */
export function missingObjects(task: Task, objects: TaskObjects): readonly string[] {
  const container = task.spec?.container
  const secrets = (container?.secrets ?? [])
    .filter(({ secretId }) => !objects.secret(secretId))
    .map(({ secretName }) => `secret ${secretName}`)
  const configs = (container?.configs ?? [])
    .filter(({ configId }) => !objects.config(configId))
    .map(({ configName }) => `config ${configName}`)
  return [...secrets, ...configs]
}

/**
 * Returns the task's secrets and configs as files, with templates expanded. Missing objects are
 * omitted, so call missingObjects() first.
 * @throws StatusError InvalidArgument if a template or an owner is invalid
 */
export function payloadFiles(task: Task, objects: TaskObjects): readonly TaskFile[] {
  const container = task.spec?.container
  const decoder = new TextDecoder()
  const secretData = new Map<string, Secret>()
  const configData = new Map<string, Config>()
  for (const { secretId, secretName, file } of container?.secrets ?? []) {
    const secret = objects.secret(secretId)
    if (secret) secretData.set(file?.name || secretName, secret)
  }
  for (const { configId, configName, file } of container?.configs ?? []) {
    const config = objects.config(configId)
    if (config) configData.set(file?.name || configName, config)
  }
  const sources: PayloadSources = {
    secret: target => text(secretData.get(target)?.spec?.data),
    config: target => text(configData.get(target)?.spec?.data),
  }
  const expand = (name: string, object: Secret | Config, options?: QuotingOptions): Uint8Array => {
    const data = object.spec?.data ?? new Uint8Array()
    if (!isTemplate(object)) return data
    const expanded = expandPayload(
      name,
      decoder.decode(data),
      task,
      objects.node(),
      sources,
      options,
    )
    return new TextEncoder().encode(expanded)
  }
  return [
    ...(container?.secrets ?? []).flatMap(({ secretId, secretName, file }) => {
      const secret = objects.secret(secretId)
      if (!secret) return []
      return [referencedFile(file, secretName, SECRETS_DIR, expand(`secret ${secretName}`, secret))]
    }),
    ...(container?.configs ?? []).flatMap(({ configId, configName, file }) => {
      const config = objects.config(configId)
      if (!config) return []
      const data = expand(`config ${configName}`, config, { quotesInput: true })
      const placed = referencedFile(file, configName, '/', data)
      return [{ ...placed, isPlainConfig: !isTemplate(config) }]
    }),
  ]
}

export function resolvFile(resolvConf: string): TaskFile {
  return plainFile(RESOLV_CONF, resolvConf)
}

function isTemplate(object: Secret | Config): boolean {
  return object.spec?.templating?.name === 'golang'
}

function text(data: Uint8Array | undefined): string | undefined {
  return data && decodeUtf8(data)
}
