// Removes the project files that a node keeps for global services that no longer exist. The request
// is sent like an engine request. @see agent/bundles/kept-copies.ts
import { Readable } from 'node:stream'
import type { Fs } from '../../runtime/fs.ts'
import type { EngineHttpResponse } from './http.ts'

export const KEPT_FILES_ROUTE = '/_skein/kept-files/prune?'

export type KeptFilesPruner = (path: string) => Promise<EngineHttpResponse>

/** @param services the names of the services whose files must stay */
export function keptFilesRequest(services: readonly string[]): string {
  return KEPT_FILES_ROUTE + services.map(name => encodeURIComponent(name)).join('&')
}

/** The response lists the removed directories. */
export function keptFilesPruner(fs: Fs, dataDir: string): KeptFilesPruner {
  return async path => {
    const services = new Set(path.slice(KEPT_FILES_ROUTE.length).split('&'))
    const unused = (await fs.list(`${dataDir}/kept-files`))
      .filter(name => !services.has(name.slice(0, name.lastIndexOf('-'))))
      .map(name => `kept-files/${name}`)
    for (const directory of unused) await fs.remove(`${dataDir}/${directory}`)
    return {
      status: 200,
      headers: {},
      output: Readable.from([Buffer.from(JSON.stringify(unused))]),
    }
  }
}
