/** Returns a manager's webhook as a user would copy it from the output of `skein git link`. */
export function webhookIn(output: string, address: string): readonly [url: string, secret: string] {
  const [, url, secret] = /^Webhook URL: (\S+)\nWebhook secret.*: (\S+)$/m.exec(output) ?? []
  if (!url || !secret) throw new Error(`the output has no webhook: ${output}`)
  return [url.replace('MANAGER', address), secret]
}
