// The parameters of a page, which follow its route in the address: "#/data/shop/orders?sort=total:desc".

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
