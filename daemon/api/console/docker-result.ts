import { asObject, type JsonObject, tryParseJson } from '../../../runtime/json.ts'
import { readResponseText } from '../../engine/http.ts'
import { errorOfResponse } from '../docker/engines/request.ts'
import type { HttpResponse } from '../http/response.ts'

/** The status for a container that is already in the requested state. */
const NOT_MODIFIED = 304

/** @throws StatusError with the engine's error message if the engine rejected the request */
export async function dockerResult(response: HttpResponse): Promise<JsonObject> {
  const { status } = response
  const json =
    'json' in response ? response.json : 'stream' in response ? await parsed(response.stream) : {}
  if (status < 300 || status === NOT_MODIFIED) return asObject(json)
  throw errorOfResponse({ status, json })
}

async function parsed(stream: AsyncIterable<Uint8Array>): Promise<unknown> {
  const text = await readResponseText(stream)
  return tryParseJson(text) ?? { message: text.slice(0, 500) }
}
