import { buildsWithBuildKit } from '../../../../services/docker/images/builder.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { imageArchitecture } from '../../../../services/image/platform.ts'
import { type HttpResponse, ok } from '../../http/response.ts'
import { tryRead } from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { infoObject, swarmObject } from './info.ts'
import { advertisedVersion } from './offered-version.ts'
import { localEngine } from '../engines/local-engine.ts'
import { type DockerRoute, route } from '../router.ts'
import { type LocalNodeInfo, isOutside, swarmHeader } from '../swarm/state.ts'
import { MIN_VERSION } from '../wire/versions.ts'

export function systemRoutes(backend: Backend): readonly DockerRoute[] {
  const offered = advertisedVersion(backend)
  const own = localEngine(backend)
  // Returns the local engine's response, or undefined if the engine does not respond.
  const readLocal = async (call: DockerApiCall, path: string): Promise<Json | undefined> =>
    tryRead(backend, call, await own(), path)
  const ping = async (): Promise<HttpResponse> => {
    const info = await backend.local.info({})
    const { engine } = (await own()).description ?? {}
    return {
      status: 200,
      text: 'OK',
      headers: {
        'Api-Version': await offered(),
        'Cache-Control': 'no-cache, no-store, must-revalidate',
        Pragma: 'no-cache',
        // The local engine's default builder, where 2 means BuildKit. Current clients use BuildKit
        // regardless of this header.
        'Builder-Version': buildsWithBuildKit(engine?.version ?? '') ? '2' : '1',
        Swarm: swarmHeader(info),
      },
    }
  }
  return [
    route('HEAD', '/_ping', ping),
    route('GET', '/_ping', ping),
    route('GET', '/version', async call => {
      const info = await backend.local.info({})
      const engine = isOutside(info) && (await readLocal(call, '/version'))
      const versions = { ApiVersion: await offered(), MinAPIVersion: MIN_VERSION }
      return ok({ ...(engine || versionObject(backend, info, versions)), ...versions })
    }),
    route('GET', '/info', async call => {
      const info = await backend.local.info({})
      const engine = isOutside(info) && (await readLocal(call, '/info'))
      return ok(engine ? { ...engine, Swarm: swarmObject(info) } : await infoObject(backend, call))
    }),
  ]
}

function versionObject({ version }: Backend, info: LocalNodeInfo, versions: Json): Json {
  const { platform, engine } = info.description ?? {}
  const facts = {
    ...versions,
    GitCommit: '',
    GoVersion: '',
    Os: platform?.os || 'linux',
    Arch: imageArchitecture(platform?.architecture ?? ''),
    KernelVersion: engine?.kernel ?? '',
    BuildTime: '',
  }
  return {
    Platform: { Name: 'Skein' },
    Components: [
      { Name: 'Engine', Version: version, Details: { ...facts, Experimental: 'false' } },
      ...(engine?.version ? [{ Name: 'Docker Engine', Version: engine.version, Details: {} }] : []),
    ],
    Version: version,
    ...facts,
  }
}
