// Package incident creates the aftermath of an outage at an online shop, for the demo and for tests of the tools that
// clean it up. Every dead letter comes from a real worker whose handlers fail while the outage lasts.
//
// At the [Full] size there are 20,031 dead letters in 600 trees, on the queues media, billing and mail:
//
//   - Connections refused by the object store (image.resize) and the mail server (mail.send), over IPv4 and IPv6.
//   - HTTP 503 and 429 from the payment provider (payment.charge, ledger.export), each with its own request id.
//   - Panics (image.thumbnail).
//   - Reports that failed fast (report.build, report.section) because their ledger.export died.
//   - A kind that fails even after the outage (legacy.import).
//   - Five mails to mistyped addresses, which fail until their args are edited.
//
// 586 of the mails are orphans, because their 18 digests completed without them. 12 trees are held. Newer jobs have
// taken the dedup keys of 30 mails: 20 of them are scheduled and 10 have completed, so retrying those mails sends them
// twice.
//
// [Create] returns with the outage over and no worker running. Run [Incident.NewWorker] during the clean-up, wait for
// [Incident.Drain], and check [Incident.Repeats], [Incident.DuplicateMails] and [Incident.UnsentMails].
package incident
