/**
 * A client asks for the number of replicas by sending a ping with this impossible session number. The pong then carries
 * the count in place of the ping's timestamp. A replica that does not support the question echoes the timestamp as
 * usual; 0 then means that the count is unknown.
 */
export const clusterSizeQuestion = Number.MAX_SAFE_INTEGER;
