// Accessors for the names of stored objects. They handle a missing spec or missing annotations,
// both of which are optional in the wire format.

type Optional<T> = T | null | undefined

interface NamedSpec {
  readonly annotations?: Optional<{ readonly name: string }>
}

interface Named {
  readonly spec?: Optional<NamedSpec>
}

interface NamedNode extends Named {
  readonly id: string
  readonly description?: Optional<{ readonly hostname: string }>
}

/** The name in a spec, or '' if it has none. */
export function specName(spec: Optional<NamedSpec>): string {
  return spec?.annotations?.name ?? ''
}

/** The name of an object, or '' if it has none. */
export function nameOf(object: Optional<Named>): string {
  return specName(object?.spec)
}

/** Finds an object by its full ID, or otherwise by its name, so a name cannot hide an ID. */
export function findByIdOrName<T extends Named & { readonly id: string }>(
  objects: readonly T[],
  reference: string,
): T | undefined {
  return (
    objects.find(({ id }) => id === reference) ?? objects.find(each => nameOf(each) === reference)
  )
}

/** Identifies an object in messages by its name, or by its ID if it has no name. */
export function displayName(object: Named & { readonly id: string }): string {
  return specName(object.spec) || object.id
}

/**
 * Identifies a node in messages by its host name. Falls back to displayName() until the node
 * reports a host name.
 */
export function nodeName(node: NamedNode): string {
  return node.description?.hostname || specName(node.spec) || node.id
}

/** Like nodeName(), but looks the node up by ID and tolerates a removed node. */
export function nodeNameOf(
  nodes: { get(kind: 'node', id: string): NamedNode | undefined },
  id: string,
): string {
  return nodeName(nodes.get('node', id) ?? { id })
}
