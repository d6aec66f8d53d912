package glomers

// A plugin has no files, so time.LoadLocation needs the embedded database.
import _ "time/tzdata"
