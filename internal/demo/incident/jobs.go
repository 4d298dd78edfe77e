package incident

// The shop's queues.
const (
	QueueMedia   = "media"
	QueueBilling = "billing"
	QueueMail    = "mail"
)

// The kinds of the shop's jobs. Each finalizer is followed by the kinds of its children.
const (
	KindAlbum     = "album.publish"
	KindResize    = "image.resize"
	KindThumbnail = "image.thumbnail"

	KindInvoices = "invoices.close"
	KindCharge   = "payment.charge"

	KindCampaign = "campaign.finish"
	KindDigest   = "digest.finish" // proceeds without dead children
	KindMail     = "mail.send"

	KindReport  = "report.build" // fails with a dead child
	KindExport  = "ledger.export"
	KindSection = "report.section"

	KindCatalog = "catalog.sync"
	KindPoison  = "legacy.import" // never succeeds
)

type (
	album struct {
		Album int `json:"album"`
	}
	resize struct {
		Path  string `json:"path"`
		Width int    `json:"width"`
	}
	thumbnail struct {
		Path string `json:"path"`
	}
	invoices struct {
		Merchant int `json:"merchant"`
	}
	charge struct {
		Invoice  int    `json:"invoice"`
		Cents    int    `json:"cents"`
		Currency string `json:"currency"`
	}
	campaign struct {
		Campaign int `json:"campaign"`
	}
	digest struct {
		List int `json:"list"`
	}
	report struct {
		Report int `json:"report"`
	}
	export struct {
		Report int `json:"report"`
	}
	section struct {
		Report  int `json:"report"`
		Section int `json:"section"`
	}
	catalog struct {
		Supplier int `json:"supplier"`
	}
	legacyImport struct {
		File string `json:"file"`
	}
)

// Mail is the args of a mail.send job. Two jobs with equal args send the same mail.
type Mail struct {
	To       string `json:"to"`
	Template string `json:"template"`
	Customer int    `json:"customer"`
}

// Kind returns [KindMail].
func (Mail) Kind() string { return KindMail }

func (album) Kind() string        { return KindAlbum }
func (resize) Kind() string       { return KindResize }
func (thumbnail) Kind() string    { return KindThumbnail }
func (invoices) Kind() string     { return KindInvoices }
func (charge) Kind() string       { return KindCharge }
func (campaign) Kind() string     { return KindCampaign }
func (digest) Kind() string       { return KindDigest }
func (report) Kind() string       { return KindReport }
func (export) Kind() string       { return KindExport }
func (section) Kind() string      { return KindSection }
func (catalog) Kind() string      { return KindCatalog }
func (legacyImport) Kind() string { return KindPoison }
