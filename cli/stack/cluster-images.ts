// Reads the images of all nodes through the cluster's Docker API.
import { json } from 'node:stream/consumers'
import { ignoreCodes } from '../../runtime/errors.ts'
import type { ImageReader } from '../../services/docker/images/version.ts'
import type { Api } from '../connection.ts'

const LOOKUP_LIMIT_MS = 30_000

export function clusterImages(api: Api): ImageReader {
  const get = <T>(path: string): Promise<T> =>
    api.docker('GET', path, LOOKUP_LIMIT_MS).then(json) as Promise<T>
  return {
    inspect: name => get<object>(`/images/${encodeURI(name)}/json`).catch(ignoreCodes('NotFound')),
    list: () => get('/images/json'),
  }
}
