package workconfig

// webhook reads the webhook of a kind into k.Webhook, and adds its secrets to l.config.Secrets.
func (l *loader) webhook(_ *Kind, v value) error {
	return v.errorf("this version cannot call webhooks")
}
