// Parses the location and credentials of a backup repository. Managers and the CLI must parse them
// identically, or a backup could not be opened after the cluster is lost.
import type { VolumeSnapshot } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { decodeFile } from '../format/text-file.ts'

/**
 * Name of the repository that stores the cluster state, under the destination that the user
 * specifies.
 */
export const STATE_REPOSITORY = 'skein-cluster'

const REFERENCE = /^([a-zA-Z0-9][\w-]*)(?:\/(.+))?$/s

/**
 * The reserved repository name for backups stored on other nodes. These repositories are keyed by
 * volume ID.
 */
export const CLUSTER_REPOSITORY = 'cluster'

export interface TargetReference {
  readonly target: string
  /** The stack name, or an empty string if the reference contains only the target name. */
  readonly stack: string
}

/** The request that the CLI sends to daemon/read-repository.ts. */
export interface RepositoryRequest {
  readonly location: string
  readonly environment: Readonly<Record<string, string>>
  /** The backup to fetch: an ID prefix, or `latest`. If undefined, the backups are only listed. */
  readonly snapshot?: string | undefined
  /** The file to create for the backup's images and project files, if it has any. */
  readonly contentFile?: string | undefined
}

export interface RepositoryResponse {
  /** The verified cluster state backups, newest first. */
  readonly backups: readonly VolumeSnapshot[]
  readonly warnings?: readonly string[]
  readonly fetched?: { readonly id: string; readonly base64: string }
}

/** Parses a "<target>/<stack>" reference. Returns undefined for a path, a URL or `cluster`. */
export function parseTargetReference(repository: string): TargetReference | undefined {
  if (repository === CLUSTER_REPOSITORY) return undefined
  const [, target, stack = ''] = REFERENCE.exec(repository) ?? []
  return target === undefined ? undefined : { target, stack }
}

/**
 * Extracts the backup destination from a repository name, which has the form `cluster`,
 * `<target>/<stack>` or `<directory or URL>/<volume>`.
 */
export function destinationOf(repository: string, volume: string): string {
  const reference = parseTargetReference(repository)
  if (reference) return reference.target
  return repository.endsWith(`/${volume}`) ? repository.slice(0, -volume.length - 1) : repository
}

/** Whether the string starts with the name of one of restic's remote backends. */
export function isRemoteLocation(location: string): boolean {
  return /^(s3|sftp|rest|b2|azure|gs|swift|rclone):/.test(location)
}

/**
 * Normalizes a directory or bucket location to restic's syntax.
 * @throws StatusError InvalidArgument if a directory path is not absolute
 */
export function locationOf(location: string): string {
  const base = location
    .trim()
    .replace(/\/+$/, '')
    .replace(/^s3:\/\/(?=https?:)/, 's3:')
    .replace(/^s3:\/\//, 's3:s3.amazonaws.com/')
  if (isRemoteLocation(base) || base.startsWith('/')) return base
  throw new StatusError(
    'InvalidArgument',
    `${location.slice(0, 200)} is not a valid backup destination: specify an absolute path on the volume's node, or s3://bucket/path`,
  )
}

/** Parses lines of the form `NAME=value`; all other lines are ignored. */
export function environmentOf(file: Uint8Array): Readonly<Record<string, string>> {
  const lines = decodeFile(file)
    .split(/\r?\n/)
    .flatMap(line => {
      const [, name, value] = /^\s*(?:export\s+)?([A-Za-z_]\w*)=(.*)$/.exec(line) ?? []
      return name === undefined || value === undefined ? [] : [[name, unquoted(value)] as const]
    })
  return Object.fromEntries(lines)
}

function unquoted(value: string): string {
  return /^(["'])(.*)\1\s*$/.exec(value)?.[2] ?? value.trimEnd()
}
