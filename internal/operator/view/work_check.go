package view

// WorkCheck is what "coppice work --dry-run" found.
type WorkCheck struct {
	OK               bool             `json:"ok"` // there are no errors
	Files            []string         `json:"files"`
	Pipelines        []string         `json:"pipelines"` // of the files that could be read
	Kinds            []string         `json:"kinds"`     // apart from those of pipelines
	Errors           []WorkCheckError `json:"errors"`
	Warnings         []string         `json:"warnings"`
	MissingVariables []string         `json:"missing_variables"` // a start needs them
	MissingFiles     []string         `json:"missing_files"`     // with secrets; a start needs them

	Needs []string `json:"needs,omitempty"` // with --show-needs: what the next runs wait for
}

// WorkCheckError is a reason why a worker would not start.
type WorkCheckError struct {
	File    string `json:"file,omitempty"`
	Line    int    `json:"line,omitempty"`
	Message string `json:"message"`
}
