// Tells the managers about the files that a standalone container needs on another node.
import type { HostFile } from '../../../../proto/index.ts'
import { ignoreCodes } from '../../../../runtime/errors.ts'
import { asObject } from '../../../../runtime/json.ts'
import { clientBody } from '../../../../services/docker/containers/client-body.ts'
import { objectOf } from '../../../../services/docker/containers/run-body.ts'
import { runBinds } from '../../../../services/docker/containers/run-mounts.ts'
import {
  FILE_MAX_BYTES,
  UPLOADS_MAX_BYTES,
} from '../../../../services/docker/containers/stored-files.ts'
import { boundPaths } from '../../../../services/data/host-path.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { forward } from '../engines/forward.ts'
import { requestNode } from '../engines/request.ts'
import { type ContainerLocation, locateContainer } from './owner.ts'

/**
 * Copies an archive into a container. Before the first start, the archive is also stored, because
 * this is how Compose delivers secrets and configs that have no file.
 */
export async function putArchive(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const { node, id, container, task } = await locateContainer(backend, call, call.id)
  const path = `/containers/${id}/archive`
  if (!container || task?.status?.container?.state !== 'created')
    return forward(backend, call, node, path)
  const chunks: Uint8Array[] = []
  let bytes = 0
  async function* recorded(): AsyncIterable<Uint8Array> {
    for await (const chunk of call.source) {
      bytes += chunk.length
      if (bytes <= UPLOADS_MAX_BYTES) chunks.push(chunk)
      yield chunk
    }
  }
  const response = await forward(backend, call.with({ body: recorded() }), node, path)
  if (response.status !== 200 || bytes === 0) return response
  const archive = Buffer.concat(chunks)
  // Agents must be able to read the entries, so a compressed archive is not stored.
  const isStored = bytes <= UPLOADS_MAX_BYTES && archive.toString('latin1', 257, 262) === 'ustar'
  const tar = isStored ? archive : new Uint8Array()
  const upload = { path: call.text('path'), tar, copyOwner: call.flag('copyUIDGID') }
  // A user who may only enter the container cannot change what it is recreated from.
  await backend.control
    .updateContainer({ id: container.id, upload })
    .catch(ignoreCodes('PermissionDenied'))
  return response
}

/**
 * Sends the current content of the files that a container mounts from this host.
 * @throws StatusError FailedPrecondition if the container mounts an outdated copy
 */
export async function reportOriginals(
  backend: Backend,
  call: DockerApiCall,
  { node, id, container }: ContainerLocation,
): Promise<void> {
  if (!container?.spec?.clientNodeId || container.spec.clientNodeId !== backend.clientNodeId())
    return
  const files: HostFile[] = []
  for (const path of sourcesOf(objectOf(clientBody(container.spec), 'HostConfig'))) {
    const file = await backend.hostFiles.read(path, FILE_MAX_BYTES)
    if (file) files.push({ path, ...file })
  }
  if (files.length === 0) return
  const inspectPath = `/containers/${id}/json`
  const { status, json } = await requestNode(backend, call, node, inspectPath, { limitMs: 30_000 })
  if (status !== 200) return
  const mounted = sourcesOf(asObject(json)['HostConfig'])
  const copiedPaths = files.map(({ path }) => path).filter(path => !mounted.includes(path))
  await backend.control.updateContainer({ id: container.id, originals: { files, copiedPaths } })
}

/**
 * Rejects a reload that would read an outdated copy. Other commands, such as a backup's, still run.
 * @param request the signal or the command
 */
export async function checkReload(
  backend: Backend,
  call: DockerApiCall,
  location: ContainerLocation,
  request: string,
): Promise<void> {
  if (!/^1$|\b(reload|graceful|(sig)?(hup|usr2))\b/i.test(request)) return
  await reportOriginals(backend, call, location).catch(
    ignoreCodes('PermissionDenied', 'Unavailable'),
  )
}

function sourcesOf(hostConfig: unknown): readonly string[] {
  return boundPaths(runBinds(asObject(hostConfig))).map(({ path }) => path)
}
