/** A file for a container, with its content decoded and templates expanded. */
export interface TaskFile {
  /** Absolute path in the container. */
  readonly target: string
  readonly data: Uint8Array | string
  readonly uid: number
  readonly gid: number
  readonly mode: number
  /** Whether new content reaches the running container. Default: no. */
  readonly isLive?: boolean
  /** Whether it is a config without a template, which cannot include a secret. Default: no. */
  readonly isPlainConfig?: boolean
  /** Whether the container may change its copy. Default: no. */
  readonly isWritable?: boolean
}
