/** The response to `GET /_skein/images/unused`. */
export interface UnusedImages {
  readonly images: readonly UnusedImage[]
  /** Why some nodes are missing from the list. */
  readonly warnings: readonly string[]
  /** Confirms a prune that has the same filters as this request, in its `planToken` parameter. */
  readonly planToken: string
}

/** One node's copy of an image that a prune would remove. */
export interface UnusedImage {
  readonly id: string
  readonly node: string
  readonly tags: readonly string[]
  /** The size of the layers that no other image shares. */
  readonly bytes: number
}
