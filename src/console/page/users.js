// What users get: the rates of their requests now.

import { live } from "./live.js";

/** Whether a gateway is silent. Its users are then missing from the rates, and may all be failing. */
const lacksCounts = () => live.overview.gateways.some(it => it.silent && !it.driver);

const twoDigits = number => Number(number.toPrecision(2)).toLocaleString("en");

/** `30 requests/s, 2.5 % failing`, from the rates of a group or a plane. */
export function rateWords({ per_minute: all, failed_per_minute: failed, saved_per_minute: saved }) {
  if (!all) return "no requests";
  const percent = part => `${twoDigits(Math.min(100, 100 * part / all))}\u00a0%`;
  return [
    all < 60 ? `${all} requests/min` : `${twoDigits(all / 60)} requests/s`,
    failed ? `${percent(failed)} failing` : !lacksCounts() && "none failing",
    saved && `${percent(saved)} saved by retries`,
  ].filter(Boolean).join(", ");
}

/** Whether more than a few requests, and a twentieth of all, fail. It is known sooner than an outage. */
export const isFailingNow = rates => rates?.failed_per_minute >= Math.max(30, rates?.per_minute / 20);

/** The sum of the rates on both planes, or nothing if no gateway reports any. */
export function allRates(byPlane = {}) {
  const rates = Object.values(byPlane);
  const sum = field => [field, rates.reduce((total, it) => total + it[field], 0)];
  return rates.length > 0 && Object.fromEntries(["per_minute", "failed_per_minute", "saved_per_minute"].map(sum));
}
