import type { Config, Secret } from '../../../proto/index.ts'
import { specName } from '../../kinds/object-names.ts'
import { type Json, metaOf } from '../json.ts'

/** Converts a secret to Docker's JSON format, without its data. */
export function secretObject(secret: Secret): Json {
  const driver = secret.spec?.driver
  return payloadObject(
    secret,
    driver ? { Driver: { Name: driver.name, Options: driver.options } } : {},
  )
}

/** Converts a config to Docker's JSON format, with its data in base64. */
export function configObject(config: Config): Json {
  return payloadObject(config, { Data: Buffer.from(config.spec?.data ?? []).toString('base64') })
}

function payloadObject({ id, meta, spec }: Secret | Config, content: Json): Json {
  return {
    ID: id,
    ...metaOf(meta),
    Spec: {
      Name: specName(spec),
      Labels: spec?.annotations?.labels ?? {},
      ...content,
      ...(spec?.templating && { Templating: { Name: spec.templating.name } }),
    },
  }
}
