import type * as P from '../../proto/index.ts'

/** The store's tables, keyed by object kind. Each kind requires an entry in descriptors.ts. */
export interface StoreTables {
  readonly cluster: P.Cluster
  readonly node: P.Node
  readonly service: P.Service
  readonly task: P.Task
  readonly network: P.Network
  readonly secret: P.Secret
  readonly config: P.Config
  readonly volume: P.Volume
  readonly container: P.StandaloneContainer
  readonly stack: P.Stack
  readonly user: P.User
  readonly role: P.Role
  readonly credential: P.Credential
  readonly revision: P.Revision
  readonly path: P.HostPath
  readonly certificate: P.SiteCertificate
  readonly source: P.StackSource
  readonly channel: P.AlertChannel
  readonly link: P.GitLink
}
export type ObjectKind = keyof StoreTables
export type StoreObject = StoreTables[ObjectKind]
