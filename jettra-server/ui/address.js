// The address of the UI, and the parameters of a page, which follow its route: "#/data/shop/orders?sort=total:desc".

// The path below which a proxy serves the node, or "".
const PREFIX = location.pathname.replace(/\/+[^/]*$/, "");

// The URL at which the browser reaches the node, without a trailing slash.
export const BASE_URL = location.origin + PREFIX;

/**
 * A key for the browser's storage, which the clusters behind one proxy share.
 * @type {(name: string) => string}
 */
export const storageKey = (name) => (PREFIX ? `${PREFIX}/${name}` : name);

/** @returns {URLSearchParams} */
export const readParameters = () => new URLSearchParams(/\?(.*)/s.exec(location.hash)?.[1]);

/**
 * Puts the non-empty parameters into the address without notifying the router.
 * @param {string[][]} pairs
 * @param {boolean} isStep whether the browser's Back button undoes the change
 */
export function writeParameters(pairs, isStep) {
  if (hasParameters(pairs)) return;

  const address = [location.hash.split("?")[0], encode(pairs)].filter(Boolean).join("?");
  history[isStep ? "pushState" : "replaceState"](null, "", address);
}

/** @type {(pairs: string[][]) => boolean} */
export const hasParameters = (pairs) => encode(pairs) === encode([...readParameters()]);

/** @type {(pairs: string[][]) => string} */
const encode = (pairs) => String(new URLSearchParams(pairs.filter(([, value]) => value))).replaceAll("%3A", ":");
