// Routes for secrets and configs. The two sets of routes differ only in name.
import type { Config, Secret, Service } from '../../../../proto/index.ts'
import type { DockerFilters } from '../../../../services/docker/filters.ts'
import { readConfigSpec, readSecretSpec } from '../../../../services/docker/swarm/read-objects.ts'
import { configObject, secretObject } from '../../../../services/docker/swarm/write-payload.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { created, done, ok, okList } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import { removeWhenFree } from './remove.ts'
import { type DockerRoute, route } from '../router.ts'
import { certificateSecrets } from '../../../../services/routes/claims.ts'

const FILTERS = ['id', 'label', 'name', 'names'] as const

export function secretRoutes(backend: Backend): readonly DockerRoute[] {
  const { control } = backend
  return [
    route('GET', '/secrets', async call => {
      const filters = call.filters(FILTERS)
      const { secrets } = await control.listSecrets({})
      return okList(
        secrets.filter(secret => isWanted(secret, filters)),
        secretObject,
      )
    }),
    route('GET', '/secrets/{id}', async call => {
      const { secret } = await control.getSecret({ id: call.id })
      return ok(secret && secretObject(secret))
    }),
    route('POST', '/secrets/create', async call => {
      const { secret } = await control.createSecret({ spec: await call.read(readSecretSpec) })
      return created({ ID: secret?.id ?? '' })
    }),
    route('POST', '/secrets/{id}/update', async call => {
      const specVersion = call.specVersion('secret')
      const spec = await call.read(readSecretSpec)
      await control.updateSecret({ id: call.id, specVersion, spec })
      return done()
    }),
    route('DELETE', '/secrets/{id}', async call => {
      const { secret } = await control.getSecret({ id: call.id })
      const id = secret?.id ?? call.id
      const uses = ({ spec }: Service): boolean =>
        [...(spec?.task?.container?.secrets ?? []), ...certificateSecrets(spec)].some(
          ({ secretId }) => secretId === id,
        )
      await removeWhenFree(backend, () => control.removeSecret({ id }), uses, call.signal)
      return done(204)
    }),
  ]
}

export function configRoutes(backend: Backend): readonly DockerRoute[] {
  const { control } = backend
  return [
    route('GET', '/configs', async call => {
      const filters = call.filters(FILTERS)
      const { configs } = await control.listConfigs({})
      return okList(
        configs.filter(config => isWanted(config, filters)),
        configObject,
      )
    }),
    route('GET', '/configs/{id}', async call => {
      const { config } = await control.getConfig({ id: call.id })
      return ok(config && configObject(config))
    }),
    route('POST', '/configs/create', async call => {
      const { config } = await control.createConfig({ spec: await call.read(readConfigSpec) })
      return created({ ID: config?.id ?? '' })
    }),
    route('POST', '/configs/{id}/update', async call => {
      const specVersion = call.specVersion('config')
      const spec = await call.read(readConfigSpec)
      await control.updateConfig({ id: call.id, specVersion, spec })
      return done()
    }),
    route('DELETE', '/configs/{id}', async call => {
      const { config } = await control.getConfig({ id: call.id })
      const id = config?.id ?? call.id
      const uses = ({ spec }: Service): boolean =>
        spec?.task?.container?.configs.some(({ configId }) => configId === id) ?? false
      await removeWhenFree(backend, () => control.removeConfig({ id }), uses, call.signal)
      return done(204)
    }),
  ]
}

function isWanted({ id, spec }: Secret | Config, filters: DockerFilters): boolean {
  const name = specName(spec)
  return (
    filters.prefix('id', id) &&
    filters.prefix('name', name) &&
    filters.exact('names', name) &&
    filters.labels('label', spec?.annotations?.labels ?? {})
  )
}
