// The pages with which the proxy itself responds. They are public, so they reveal nothing about the
// cluster and never repeat any part of the request.

const WHY_COMMAND = 'skein route why HOST'
const WHY = `If you operate this site, <code>${WHY_COMMAND}</code> shows the cause.`

const PAGES = {
  'bad-request': [
    400,
    'Bad request',
    'The host name or path of this request is invalid or ambiguous.',
  ],
  forbidden: [403, 'Access denied', 'This site does not accept requests from your address.'],
  'no-route': [404, 'Site not found', `No site is configured for this host name and path. ${WHY}`],
  'too-large': [
    431,
    'Headers too large',
    'The headers of this request and those that this site adds exceed 36 kB. Delete the cookies of this site, and try again.',
  ],
  'no-task': [
    503,
    'Service unavailable',
    `No task of this site is ready. Try again shortly. ${WHY}`,
  ],
  'no-certificate': [
    503,
    'Waiting for a certificate',
    `This site does not have its HTTPS certificate yet. Try again shortly. ${WHY}`,
  ],
  'no-auth': [
    503,
    'Authentication unavailable',
    `The authentication service of this site did not respond. ${WHY}`,
  ],
  closed: [
    503,
    'Route closed',
    `This site is closed because of its configuration, or an unfinished deploy. ${WHY}`,
  ],
  'bad-gateway': [
    502,
    'Bad gateway',
    'The application closed the connection or sent an invalid response.',
  ],
  timeout: [504, 'Gateway timeout', 'The application did not respond in time.'],
} as const

export type ProxyPage = keyof typeof PAGES

export const PAGE_FILES: ReadonlyMap<string, string> = new Map(
  Object.entries(PAGES).map(([page, [status, title, text]]) => [
    `${page}.html`,
    `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>${status} ${title}</title>
<body style="font-family: system-ui, sans-serif; max-width: 36rem; margin: 20vh auto; padding: 1rem">
<h1>${title}</h1>
<p>${text}</p>
`,
  ]),
)

/** Returns the arguments with which `http-request return` and `http-error` send a page. */
export function pageReply(dir: string, page: ProxyPage): string {
  const [status] = PAGES[page]
  return `status ${status} content-type text/html file ${dir}/${page}.html hdr cache-control no-store`
}
