// JSON as the console shows it, and the paths of its fields in the language of expressions.
//
// Numbers stay as they are written, since JavaScript's have too few digits for some.

/** Deeper levels are not indented further. */
const LEVELS_MAX = 20
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s{}[\],:"]+/g
const RESERVED = new Set(('as break const continue else false for function if import in let loop ' +
  'namespace null package return true var void while').split(' '))

/** The text without a byte order mark if it is JSON, and otherwise null. */
export function asJson(text) {
  const json = text.replace(/^\ufeff/, '')
  try {
    JSON.parse(json)
    return json
  } catch {
    return null
  }
}

/** Replaces the `\u` escapes of JSON's printable characters. */
export const unescaped = (json) => json.replace(/(?:\\u[0-9a-f]{4})+|\\./gi, (escape) =>
  escape[1] === 'u' ? JSON.stringify(JSON.parse(`"${escape}"`)).slice(1, -1) : escape)

/** The path of the member `name` of `owner`. */
export const member = (owner, name) => /^[A-Za-z_]\w*$/.test(name) && !RESERVED.has(name)
  ? `${owner}.${name}` : `${owner}[${JSON.stringify(name)}]`

/** A JSON value as a constant of an expression. A quoted number is compared as a number. */
export function constant(json) {
  if (json.startsWith('"')) return JSON.stringify(JSON.parse(json))
  const isLarge = /^-?\d+$/.test(json) && BigInt.asIntN(64, BigInt(json)) !== BigInt(json)
  return isLarge ? `"${json}"` : json
}

/**
 * The pieces of indented `json`. A piece is a text, or a value without members: its `json`, and its
 * `path` below `root`.
 */
export function* pieces(json, root) {
  // The enclosing objects and arrays. Only an array has an index.
  const owners = []
  let path = root
  let isName = false
  const line = () => `\n${'  '.repeat(Math.min(owners.length, LEVELS_MAX))}`
  const beginElement = () => {
    const owner = owners.at(-1)
    isName = owner.index === undefined
    if (!isName) path = `${owner.path}[${owner.index++}]`
  }

  for (const [token] of json.matchAll(TOKEN)) {
    if (token === '{' || token === '[') {
      owners.push({ path, index: token === '[' ? 0 : undefined })
      beginElement()
      yield token + line()
    } else if (token === '}' || token === ']') {
      owners.pop()
      yield line() + token
    } else if (token === ',') {
      beginElement()
      yield token + line()
    } else if (token === ':') {
      yield ': '
    } else if (isName) {
      isName = false
      path = member(owners.at(-1).path, JSON.parse(token))
      yield unescaped(token)
    } else if (/^[{[]/.test(token)) {
      yield token[0] + token.at(-1)
    } else {
      yield { json: unescaped(token), path }
    }
  }
}
