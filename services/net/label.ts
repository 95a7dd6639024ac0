/** Marks an engine network as Skein's. Its value is the ID of the cluster's network. */
export const NETWORK_ID_LABEL = 'io.skein.network.id'
