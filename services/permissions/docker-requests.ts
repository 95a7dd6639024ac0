// Declares the query parameters and body of every request that can reach an engine, up to API
// version 1.51. Users cannot call a route that is not declared here.
import type Dockerode from 'dockerode'
import {
  COMMAND,
  CONTAINER_CONFIG,
  CONTAINER_CREATE,
  CONTAINER_UPDATE,
  ENDPOINT,
  ENV,
  endpointAccess,
  EXEC_CREATE,
  HOST_CONFIG,
  EXEC_START,
  VOLUME_DRIVER,
  VOLUME_OPTIONS,
  LABELS,
} from './docker-container.ts'
import { HIDDEN } from './field.ts'
import { SHELL_COMMAND } from './hidden-values.ts'
import { withoutProgram } from '../task/error.ts'
import {
  type DockerFieldDeclarations,
  type DockerField,
  each,
  text,
  host,
  hostIf,
  like,
  plain,
  struct,
} from './docker-field.ts'

/** The declaration of a query parameter. */
export interface DockerQueryParameter extends DockerField {
  /**
   * `flag` is a boolean parameter, and `list` is a parameter that may be repeated. For other
   * parameters, the engine reads only the first value.
   */
  readonly kind?: 'flag' | 'list'
}

export interface DockerRequest {
  readonly query: Readonly<Record<string, DockerQueryParameter>>
  /**
   * The field declarations for a JSON body, or a function that returns whether the body is a stream
   * (such as an archive). If this is unset, a form body is merged into the query and any other body
   * is discarded.
   */
  readonly body?: DockerField | ((query: URLSearchParams) => boolean)
  /**
   * Declares the response fields that echo request fields, so that sensitive values in them can be
   * hidden.
   */
  readonly response?: DockerField
}

const flag: DockerQueryParameter = { ...plain, kind: 'flag' }
const list: DockerQueryParameter = { ...plain, kind: 'list' }
const stream = (): boolean => true

const NOTHING: DockerRequest = { query: {} }
const FILTERED: DockerRequest = { query: { filters: plain } }
const RESIZE: DockerRequest = { query: { h: plain, w: plain } }
const STOP: DockerRequest = { query: { signal: plain, t: plain } }
const ARCHIVE: DockerRequest = { query: { path: plain } }
const ATTACH: DockerRequest = {
  query: { detachKeys: plain, logs: flag, stream: flag, stdin: flag, stdout: flag, stderr: flag },
}
const connect = (network: string): DockerRequest => ({
  query: {},
  body: struct({
    Container: plain,
    EndpointConfig: { ...ENDPOINT, hostAccess: endpoint => endpointAccess(network, endpoint) },
  } satisfies DockerFieldDeclarations<Dockerode.NetworkConnectOptions>),
})
const DISCONNECT: DockerRequest = { query: {}, body: struct({ Container: plain, Force: plain }) }

export const VOLUME: DockerField = struct({ Options: VOLUME_OPTIONS, Labels: LABELS })
const LABELLED_ROWS: DockerField = each(struct({ Labels: LABELS }))
const COMMAND_LINE: DockerField = like(SHELL_COMMAND, text)
const RUNTIME_ERROR: DockerField = like({ hide: withoutProgram }, text)
const NETWORK_SETTINGS: DockerField = struct({ Networks: each(ENDPOINT) })
const CONTAINER_ROWS: DockerField = each(
  struct({ Labels: LABELS, Command: COMMAND_LINE, NetworkSettings: NETWORK_SETTINGS }),
)

export const CONTAINER_INSPECT: DockerField = struct({
  Path: COMMAND_LINE,
  Args: COMMAND,
  State: struct({
    Error: RUNTIME_ERROR,
    Health: struct({ Log: each(struct({ Output: RUNTIME_ERROR })) }),
  }),
  Config: CONTAINER_CONFIG,
  HostConfig: HOST_CONFIG,
  NetworkSettings: NETWORK_SETTINGS,
})

/**
 * A build step in an image's history. `ENV`, `ARG`, `LABEL` and `RUN |2 A=1 B=2 …` steps contain
 * variable values.
 */
const BUILD_STEP: DockerField = {
  ...plain,
  hide: step =>
    text(step).replace(/((?:\b(?:ENV|ARG|LABEL)|\|\d+) +[^\s=]+[= ]).*/s, `$1${HIDDEN}`),
}

export const IMAGE_INSPECT: DockerField = struct({
  Config: CONTAINER_CONFIG,
  // Before API 1.45, this is the config of the container used for the last build step or
  // commit.
  ContainerConfig: struct({ Env: ENV, Cmd: each(BUILD_STEP), Labels: LABELS }),
})

/**
 * The `ps` arguments that are safe to allow. The engine runs `ps` on its host and filters lines by
 * the PID column; other arguments could move that column or print environment variables.
 */
const PS_ARGUMENTS =
  /^(?:-[eA]?L?[fl]?|-?[auxwf]+|(?:-[eA] )?(?:-[eA]?|ax)o pid(?:,(?:ppid|uid|user|stat|s?time|etime|tty|rss|vsz|[%p]cpu|[%p]mem|comm|cmd|command|args))*)$/

/**
 * Routes that Skein handles without forwarding any part of the request to an engine. A parser in
 * services/docker/swarm converts the body to a spec, whose fields are declared in specs.ts.
 */
export const SWARM_PATH: RegExp =
  /^\/(?:_ping|version|info|swarm|nodes|services|tasks|secrets|configs|plugins|networks(?:\/create|\/prune|\/\{id\})?$)/

export const DOCKER_REQUESTS: Readonly<Record<string, DockerRequest>> = {
  'GET /events': { query: { since: plain, until: plain, filters: plain } },
  'GET /system/df': {
    query: { type: list },
    response: struct({
      Containers: CONTAINER_ROWS,
      Images: LABELLED_ROWS,
      Volumes: each(VOLUME),
      BuildCache: each(struct({ Description: { ...plain, hide: () => HIDDEN } })),
    }),
  },
  'POST /auth': {
    query: {},
    body: struct({
      username: plain,
      password: { ...plain, hide: () => '' },
      auth: { ...plain, hide: () => '' },
      email: plain,
      serveraddress: plain,
      identitytoken: { ...plain, hide: () => '' },
      registrytoken: { ...plain, hide: () => '' },
    }),
  },

  'POST /networks/{id}/connect': connect('{id}'),
  'POST /networks/{id}/disconnect': DISCONNECT,
  'POST /networks/bridge/connect': connect('bridge'),
  'POST /networks/bridge/disconnect': DISCONNECT,
  'POST /networks/host/connect': connect('host'),
  'POST /networks/host/disconnect': DISCONNECT,
  'POST /networks/none/connect': connect('none'),
  'POST /networks/none/disconnect': DISCONNECT,

  'GET /containers/json': {
    // docker-py sends `trunc_cmd`, as well as the API 1.23 parameters `since` and `before`.
    query: {
      all: flag,
      limit: plain,
      size: flag,
      filters: plain,
      since: plain,
      before: plain,
      trunc_cmd: flag,
    },
    response: CONTAINER_ROWS,
  },
  'POST /containers/create': { query: { name: plain, platform: plain }, body: CONTAINER_CREATE },
  'POST /containers/prune': FILTERED,
  'GET /containers/{id+}/json': {
    query: { size: flag },
    response: CONTAINER_INSPECT,
  },
  'GET /containers/{id+}/changes': NOTHING,
  'GET /containers/{id+}/stats': { query: { stream: flag, 'one-shot': flag } },
  'POST /containers/{id+}/wait': { query: { condition: plain } },
  'GET /containers/{id+}/logs': {
    query: {
      follow: flag,
      stdout: flag,
      stderr: flag,
      since: plain,
      until: plain,
      timestamps: flag,
      details: flag,
      tail: plain,
    },
  },
  'POST /containers/{id+}/kill': { query: { signal: plain } },
  'POST /containers/{id+}/pause': NOTHING,
  'POST /containers/{id+}/unpause': NOTHING,
  'POST /containers/{id+}/stop': STOP,
  'POST /containers/{id+}/restart': STOP,
  'POST /containers/{id+}/start': {
    query: {
      detachKeys: plain,
      checkpoint: host('a checkpoint'),
      'checkpoint-dir': host('a checkpoint directory'),
    },
    // Before API 1.24, the body of this request was a HostConfig.
    body: struct({}),
  },
  'POST /containers/{id+}/rename': { query: { name: plain } },
  'POST /containers/{id+}/update': { query: {}, body: CONTAINER_UPDATE },
  'DELETE /containers/{id+}': { query: { v: flag, force: flag, link: flag } },
  'POST /containers/{id+}/resize': RESIZE,
  'GET /containers/{id+}/top': {
    query: { ps_args: hostIf(text => !PS_ARGUMENTS.test(text) && `ps_args ${text}`) },
  },
  // dockerode also sends its client-side option `hijack`.
  'POST /containers/{id+}/attach': { query: { ...ATTACH.query, hijack: flag } },
  'GET /containers/{id+}/attach/ws': ATTACH,
  'POST /containers/{id+}/exec': { query: {}, body: EXEC_CREATE },
  'GET /containers/{id+}/archive': ARCHIVE,
  'HEAD /containers/{id+}/archive': ARCHIVE,
  'PUT /containers/{id+}/archive': {
    query: { path: plain, noOverwriteDirNonDir: flag, copyUIDGID: flag },
    body: stream,
  },
  'GET /containers/{id+}/export': NOTHING,
  'POST /_skein/containers/{id+}/port-forward': { query: { port: plain } },
  'GET /exec/{id}/json': {
    query: {},
    response: struct({
      ProcessConfig: struct({ Env: ENV, entrypoint: COMMAND_LINE, arguments: COMMAND }),
    }),
  },
  'POST /exec/{id}/start': { query: {}, body: EXEC_START },
  'POST /exec/{id}/resize': RESIZE,
  'POST /commit': {
    query: {
      container: plain,
      repo: plain,
      tag: plain,
      comment: plain,
      author: plain,
      pause: flag,
      changes: list,
    },
    body: CONTAINER_CONFIG,
  },

  'GET /images/json': {
    query: {
      all: flag,
      filters: plain,
      filter: plain,
      'shared-size': flag,
      digests: flag,
      manifests: flag,
      only_ids: flag,
    },
    response: LABELLED_ROWS,
  },
  'GET /images/search': { query: { term: plain, limit: plain, filters: plain } },
  'GET /images/get': { query: { names: list, platform: list } },
  'GET /images/{id+}/get': { query: { platform: list } },
  'GET /images/{id+}/history': {
    query: { platform: plain },
    response: each(struct({ CreatedBy: BUILD_STEP })),
  },
  'GET /images/{id+}/json': {
    query: { manifests: flag, platform: plain },
    response: IMAGE_INSPECT,
  },
  'POST /images/create': {
    query: {
      fromImage: plain,
      // The engine would download the URL using its host's network.
      fromSrc: hostIf(source => source !== '-' && 'an import from a URL'),
      repo: plain,
      tag: plain,
      message: plain,
      changes: list,
      platform: plain,
      node: list,
    },
    body: query => query.get('fromSrc') === '-',
  },
  'POST /images/load': { query: { quiet: flag, platform: list }, body: stream },
  'POST /images/prune': { query: { filters: plain, planToken: plain } },
  'GET /_skein/bundles/{id+}': NOTHING,
  'GET /_skein/images/unused': FILTERED,
  'POST /images/{id+}/push': { query: { tag: plain, platform: plain } },
  'POST /images/{id+}/tag': { query: { repo: plain, tag: plain, force: flag } },
  'POST /_skein/images/{id+}/push': { query: { node: list } },
  'DELETE /images/{id+}': { query: { force: flag, noprune: flag, platforms: list } },
  'GET /distribution/{id+}/json': NOTHING,
  'POST /build': {
    query: {
      buildargs: plain,
      buildid: plain,
      cachefrom: plain,
      cgroupparent: host('a cgroup parent'),
      cpuperiod: plain,
      cpuquota: plain,
      cpusetcpus: plain,
      cpusetmems: plain,
      cpushares: plain,
      dockerfile: plain,
      extrahosts: list,
      forcerm: flag,
      isolation: plain,
      labels: plain,
      memory: plain,
      memswap: plain,
      networkmode: hostIf(mode => /^host$|:/.test(mode) && `network mode ${mode}`),
      nocache: flag,
      outputs: plain,
      platform: plain,
      pull: flag,
      q: flag,
      // The engine would fetch a remote build context using its host's network. `client-session`
      // and `upload-request` are exempt because they refer to files on the client.
      remote: hostIf(url => !/^(?:client-session|upload-request)$/.test(url) && 'a remote context'),
      rm: flag,
      securityopt: { ...host('a security option'), kind: 'list' },
      session: plain,
      shmsize: plain,
      squash: flag,
      t: list,
      target: plain,
      ulimits: plain,
      // If BuildKit were used through this endpoint, the Dockerfile could select a frontend whose
      // build steps cannot be checked.
      version: hostIf(
        version =>
          version !== '1' &&
          'BuildKit without buildx; use docker buildx build or DOCKER_BUILDKIT=0',
      ),
    },
    body: stream,
  },
  'POST /build/cancel': { query: { id: plain } },
  'POST /build/prune': {
    query: {
      all: flag,
      filters: plain,
      'keep-storage': plain,
      'reserved-space': plain,
      'max-used-space': plain,
      'min-free-space': plain,
    },
  },
  'POST /session': NOTHING,
  'POST /grpc': NOTHING,

  'GET /volumes': FILTERED,
  'GET /volumes/{id+}': { query: {}, response: VOLUME },
  'POST /volumes/create': {
    query: {},
    body: struct({
      Name: plain,
      Driver: VOLUME_DRIVER,
      DriverOpts: VOLUME_OPTIONS,
      Labels: plain,
      ClusterVolumeSpec: host('a cluster volume'),
    } satisfies DockerFieldDeclarations<Dockerode.VolumeCreateOptions>),
    response: VOLUME,
  },
  'POST /volumes/prune': FILTERED,
  'DELETE /volumes/{id+}': { query: { force: flag } },
}
